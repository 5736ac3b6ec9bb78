using System.Collections.Immutable;
using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Journal;
using PaxosStore.Node.Disk.Journal;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>Controls the journal of a test and records its writes.</summary>
internal sealed class JournalControl : IExtension
{
    private readonly Lock _gate = new();
    private readonly List<IPersistentRepresentation> _events = [];
    private readonly List<JournalBatch> _startedWrites = [];

    /// <summary>Writes wait for this task.</summary>
    public Task Gate { get; set; } = Task.CompletedTask;

    /// <summary>Makes writes fail, which leaves the content of the disk unknown.</summary>
    public Exception? Failure { get; set; }

    /// <summary>Makes the journal reject writes, so that nothing reaches the disk.</summary>
    public Exception? Rejection { get; set; }

    /// <summary>Gets the batches whose writes have started.</summary>
    public IReadOnlyList<JournalBatch> StartedWrites
    {
        get
        {
            lock (_gate)
            {
                return [.. _startedWrites];
            }
        }
    }

    /// <summary>Gets the stored events.</summary>
    public IReadOnlyList<IPersistentRepresentation> Events
    {
        get
        {
            lock (_gate)
            {
                return [.. _events];
            }
        }
    }

    public static Config Config { get; } =
        ConfigurationFactory.ParseString(
            """
            akka.loglevel = OFF
            akka.persistence.journal.plugin = "akka.persistence.journal.controlled"
            akka.persistence.journal.controlled {
              class = "PaxosStore.Node.Tests.Actors.ControlledJournal, PaxosStore.Node.Tests"
              plugin-dispatcher = "akka.actor.default-dispatcher"
            }
            akka.persistence.snapshot-store.plugin = "akka.persistence.snapshot-store.inmem"
            """
        );

    /// <summary>Returns the control of one actor system. Tests run in parallel, so each has its own.</summary>
    public static JournalControl Of(ActorSystem system) => system.WithExtension<JournalControl, Provider>();

    public void Begin(JournalBatch batch)
    {
        lock (_gate)
        {
            _startedWrites.Add(batch);
        }
    }

    public void Store(IPersistentRepresentation written)
    {
        lock (_gate)
        {
            _events.Add(written);
        }
    }

    /// <summary>Removes one event from the disk.</summary>
    public void Lose(long number)
    {
        lock (_gate)
        {
            _events.RemoveAll(e => e.SequenceNr == number);
        }
    }

    public void Delete(long through)
    {
        lock (_gate)
        {
            _events.RemoveAll(e => e.SequenceNr <= through);
        }
    }

    private sealed class Provider : ExtensionIdProvider<JournalControl>
    {
        public override JournalControl CreateExtension(ExtendedActorSystem system) => new();
    }
}

/// <summary>An in-memory journal into which <see cref="JournalControl"/> injects delays and failures.</summary>
internal sealed class ControlledJournal : AsyncWriteJournal
{
    private readonly JournalControl _control = JournalControl.Of(Context.System);

    public override Task ReplayMessagesAsync(
        IActorContext context,
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr,
        long max,
        Action<IPersistentRepresentation> recoveryCallback
    )
    {
        foreach (var stored in _control.Events)
        {
            recoveryCallback(stored);
        }

        return Task.CompletedTask;
    }

    public override Task<long> ReadHighestSequenceNrAsync(
        string persistenceId,
        long fromSequenceNr,
        CancellationToken cancellationToken
    ) => Task.FromResult(_control.Events.Select(e => e.SequenceNr).DefaultIfEmpty(0).Max());

    protected override async Task<IImmutableList<Exception>?> WriteMessagesAsync(
        IEnumerable<AtomicWrite> messages,
        CancellationToken cancellationToken
    )
    {
        var writes = messages.ToArray();
        var events = writes.SelectMany(m => (IEnumerable<IPersistentRepresentation>)m.Payload).ToArray();
        foreach (var written in events)
        {
            _control.Begin((JournalBatch)written.Payload);
        }

        await _control.Gate.WaitAsync(cancellationToken);
        if (_control.Failure is { } failure)
        {
            throw failure;
        }

        if (_control.Rejection is { } rejection)
        {
            return [.. writes.Select(_ => rejection)];
        }

        foreach (var written in events)
        {
            _control.Store(written);
        }

        return null;
    }

    protected override Task DeleteMessagesToAsync(
        string persistenceId,
        long toSequenceNr,
        CancellationToken cancellationToken
    )
    {
        _control.Delete(toSequenceNr);
        return Task.CompletedTask;
    }
}
