using System.Threading.Channels;
using Akka.Actor;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Rules.Requests;

namespace PaxosStore.Node.Facade;

/// <summary>Tells the facade that requests wait in the <see cref="RequestInbox"/>.</summary>
internal sealed record Submitted : INoSerializationVerificationNeeded
{
    public static readonly Submitted Instance = new();
}

/// <summary>
/// Carries requests from the threads of the APIs to the facade actor. Unlike a mailbox, it refuses a request at once
/// when it is full, and the actor takes a whole batch in one turn.
/// </summary>
internal sealed class RequestInbox
{
    /// <summary>
    /// The limit for the writes on their way to the facade, and for the read barriers that it awaits.
    /// </summary>
    public const int MaxPendingRequests = 20_000;

    private readonly Channel<PendingWrite> _writes = CreateChannel<PendingWrite>(MaxPendingRequests);
    private readonly Channel<PendingChange> _changes = CreateChannel<PendingChange>(64);
    private IActorRef _facade = ActorRefs.Nobody;
    private int _signalled;
    private bool _isSignalQueued;
    private int _closed;

    // All linearizable reads that the facade has not taken yet share this one, so no caller can fill a queue of reads.
    private PendingRead? _nextRead;

    /// <summary>Connects the facade actor and signals it to process requests that are already queued.</summary>
    public void Attach(IActorRef facade)
    {
        Volatile.Write(ref _facade, facade);
        facade.Tell(Submitted.Instance, ActorRefs.NoSender);
    }

    /// <exception cref="KvException">Too many writes wait.</exception>
    public void Submit(PendingWrite write)
    {
        Add(_writes.Writer, write);
        if (write.IsRenewal)
        {
            Signal();
        }
        else
        {
            SignalAfterBacklog();
        }
    }

    /// <exception cref="KvException">Too many changes wait.</exception>
    public void Submit(PendingChange change)
    {
        Add(_changes.Writer, change);
        Signal();
    }

    /// <summary>Returns a read whose barrier the facade has not requested yet.</summary>
    public PendingRead SubmitRead()
    {
        if (Volatile.Read(ref _nextRead) is { } waiting)
        {
            return waiting;
        }

        var created = new PendingRead();
        if (Interlocked.CompareExchange(ref _nextRead, created, null) is { } other)
        {
            return other;
        }

        SignalAfterBacklog();
        return created;
    }

    /// <summary>Resets the signal before <see cref="Drain"/>, so that the next request signals again.</summary>
    public void ResetSignal() => Volatile.Write(ref _signalled, 0);

    /// <summary>Passes the waiting requests to the facade's rules.</summary>
    public void Drain(FacadeRules rules, TimeSpan now)
    {
        // Other threads refill the channel while this loop drains it. Without the limit, the actor might never get to
        // send these writes or to handle its other messages.
        for (var i = 0; i < MaxPendingRequests && _writes.Reader.TryRead(out var write); i++)
        {
            rules.Write(write, now);
        }

        if (rules.PendingReads < MaxPendingRequests && Interlocked.Exchange(ref _nextRead, null) is { } read)
        {
            rules.Read(read, now);
        }

        while (_changes.Reader.TryRead(out var change))
        {
            rules.Change(change, now);
        }
    }

    /// <summary>Fails the waiting requests and all later ones, because no facade will drain them any more.</summary>
    public void Close()
    {
        Interlocked.Exchange(ref _closed, 1);
        while (_writes.Reader.TryRead(out var write))
        {
            write.Completion.TrySetException(new KvException(KvErrorCode.Stopped));
        }

        while (_changes.Reader.TryRead(out var change))
        {
            change.Completion.TrySetException(new KvException(KvErrorCode.Stopped));
        }

        Interlocked.Exchange(ref _nextRead, null)?.Completion.TrySetException(new KvException(KvErrorCode.Stopped));
    }

    private static Channel<T> CreateChannel<T>(int capacity) => Channel.CreateBounded<T>(capacity);

    private static void Add<T>(ChannelWriter<T> channel, T item)
    {
        if (!channel.TryWrite(item))
        {
            throw new KvException(KvErrorCode.Overloaded);
        }
    }

    /// <summary>
    /// A slot or a barrier releases many callers into the thread pool at once. If the first of them signalled at once,
    /// its next request would get a slot or a round of its own, and the others would wait for that before theirs.
    /// </summary>
    private void SignalAfterBacklog()
    {
        if (Volatile.Read(ref _isSignalQueued))
        {
            return;
        }

        if (ThreadPool.PendingWorkItemCount <= Environment.ProcessorCount)
        {
            Signal();
        }
        else if (!Interlocked.Exchange(ref _isSignalQueued, true))
        {
            ThreadPool.UnsafeQueueUserWorkItem(static inbox => inbox.OnBacklogDone(), this, preferLocal: false);
        }
    }

    private void OnBacklogDone()
    {
        Interlocked.Exchange(ref _isSignalQueued, false);
        Signal();
    }

    private void Signal()
    {
        if (Interlocked.Exchange(ref _signalled, 1) == 0)
        {
            _facade.Tell(Submitted.Instance, ActorRefs.NoSender);
        }

        if (Volatile.Read(ref _closed) == 1)
        {
            Close();
        }
    }
}
