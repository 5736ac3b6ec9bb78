using System.Threading.Channels;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Rules.Requests;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Facade;

/// <summary>Tells the facade that requests wait in the store's channels.</summary>
internal sealed record Submitted : INoSerializationVerificationNeeded
{
    public static readonly Submitted Instance = new();
}

/// <summary>
/// Implements the store for the APIs in this process. Requests reach the facade actor through bounded channels, and
/// reads use immutable views.
/// </summary>
internal sealed class PaxosKvStore : IKvStore
{
    /// <summary>
    /// The limit for the writes on their way to the facade, and for the read barriers that it awaits.
    /// </summary>
    public const int MaxPendingRequests = 20_000;

    private static readonly TimeSpan StorageSizeMaxAge = TimeSpan.FromSeconds(1);

    private readonly MemberContext _context;
    private readonly KvStateMachine _state;
    private readonly Func<long> _storageBytes;
    private readonly Channel<PendingWrite> _writes;
    private readonly Channel<PendingChange> _changes = Channel.CreateBounded<PendingChange>(
        new BoundedChannelOptions(64) { SingleReader = true }
    );
    private IActorRef _facade = ActorRefs.Nobody;
    private int _signalled;

    // All linearizable reads that the facade has not taken yet share this one, so no caller can fill a queue of reads.
    private PendingRead? _nextRead;
    private volatile StorageSize? _storageSize;

    public PaxosKvStore(MemberContext context, KvStateMachine state, Func<long> storageBytes)
    {
        _context = context;
        _state = state;
        _state.Memory.LimitBytes = MemoryLimit.HeapBytes;
        _storageBytes = storageBytes;
        var bound = new BoundedChannelOptions(MaxPendingRequests) { SingleReader = true };
        _writes = Channel.CreateBounded<PendingWrite>(bound);
    }

    public ChannelReader<PendingWrite> Writes => _writes.Reader;

    public ChannelReader<PendingChange> Changes => _changes.Reader;

    /// <summary>
    /// Whether the first linearizable read has completed. Journal replay is not enough to serve clients: the last
    /// entries may be chosen without being marked as such, and one of them may have enabled authentication.
    /// </summary>
    public bool HasState => _context.Facts.Value.HasCaughtUp;

    public KvView View => HasState ? _context.View : throw new KvException(KvErrorCode.NotReady);

    public MemoryAccount Memory => _state.Memory;

    public TimeSpan RequestTimeout => _context.Settings.RequestTimeout;

    /// <inheritdoc cref="StoreStatus.LacksVote"/>
    public bool LacksVote => _context.Newest.IsVoter(_context.Self) && !_context.Facts.Value.MayVote;

    /// <inheritdoc cref="StoreStatus.StorageBytes"/>
    public long StorageBytes => GetStorageBytes();

    private KvStateMachine State => HasState ? _state : throw new KvException(KvErrorCode.NotReady);

    /// <summary>Pins the current state.</summary>
    public KvPin Pin() => State.PinView();

    public TimeSpan LogTimeEstimate
    {
        get
        {
            var (view, appliedAt, _) = _context.Applied.Value;
            return view.LogTime + (_context.Elapsed - appliedAt);
        }
    }

    public StoreStatus Status
    {
        get
        {
            var (view, _, chosenSlot) = _context.Applied.Value;
            var facts = _context.Facts.Value;
            var configuration = _context.Newest;
            return new StoreStatus(
                ClusterId: _context.ClusterId,
                MemberId: _context.Self.Value,
                LeaderId: facts.Leader,
                Term: view.Term,
                ChosenSlot: chosenSlot,
                AppliedSlot: view.AppliedSlot,
                StorageBytes: StorageBytes,
                StorageBytesInUse: view.Charged.Bytes,
                IsNonVoting: !configuration.IsVoter(_context.Self),
                LacksVote: LacksVote,
                Members: [.. configuration.Members.Select(m => Describe(m, view, facts))]
            )
            {
                IsReplica = configuration.Find(_context.Self)?.IsReplica == true,
                IsReplacement = configuration.Find(_context.Self)?.Replaces is not null,
                IsDatabaseDown = facts.IsDatabaseDown,
                RefusesData = facts.QuorumDiskLevel >= DiskLevel.RefusesData,
                StuckSlot = _context.Watchdog.FindStuckSlot(_context.Elapsed),
                TimeSinceLeaderContact = _context.IsLeader ? TimeSpan.Zero : _context.Elapsed - facts.LeaderContactAt,
            };
        }
    }

    /// <summary>Connects the facade actor and signals it to process requests that are already queued.</summary>
    public void Attach(IActorRef facade)
    {
        Volatile.Write(ref _facade, facade);
        facade.Tell(Submitted.Instance, ActorRefs.NoSender);
    }

    /// <summary>
    /// Resets the signal before the facade actor drains the channels, so that the next request signals it again.
    /// </summary>
    public void ResetSignal() => Volatile.Write(ref _signalled, 0);

    /// <summary>Returns the waiting reads, or null. Later reads wait for a later barrier.</summary>
    public PendingRead? TakeRead() => Interlocked.Exchange(ref _nextRead, null);

    public async ValueTask<KvResult> ExecuteAsync(KvCommand command, CancellationToken cancellationToken)
    {
        if (command.WritesRawRecords())
        {
            throw new KvException(KvErrorCode.PermissionDenied);
        }

        if (command.RequiredLevel() > _context.View.Cluster.Settings.FeatureLevel)
        {
            throw new KvException(KvErrorCode.FeatureLevelTooLow);
        }

        // Refuse new data before it is proposed. Even a command that the state machine rejects takes space in the
        // journals, and the remaining space is needed for the deletes that free the disks.
        if (_context.Facts.Value.QuorumDiskLevel >= DiskLevel.RefusesData && command.AddsData())
        {
            throw new KvException(KvErrorCode.NoSpace);
        }

        var write = new PendingWrite(command);
        Submit(_writes.Writer, write);
        _context.Metrics.ProposalsPending.Add(1);
        KvResult result;
        try
        {
            result = await write.AnswerAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (KvException)
        {
            _context.Metrics.ProposalsFailed.Add(1);
            throw;
        }
        finally
        {
            write.ReleaseCommand();
            _context.Metrics.ProposalsPending.Add(-1);
        }

        return result.OrThrow(_context.View);
    }

    public ValueTask<KvView> ReadAsync(ReadConsistency consistency, CancellationToken cancellationToken)
    {
        if (consistency == ReadConsistency.Serializable && HasState)
        {
            return new(View);
        }

        var created = new PendingRead();
        var read = Interlocked.CompareExchange(ref _nextRead, created, null) ?? created;
        Signal();
        var barrier = read.Completion.Task.WaitAsync(cancellationToken);
        return new(HasState ? barrier : CatchUpAsync(barrier));
    }

    public async ValueTask<KvView> ReadAsync(long revision, CancellationToken cancellationToken)
    {
        var view = await ReadAsync(ReadConsistency.Serializable, cancellationToken).ConfigureAwait(false);
        if (view.Revision >= revision)
        {
            return view;
        }

        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(RequestTimeout);
        try
        {
            return await _state.Watches.WaitForRevisionAsync(revision, limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new KvException(KvErrorCode.Timeout);
        }
    }

    public IKvWatcher Watch(WatchSpec spec) => State.Watches.Open(spec);

    private async Task<KvView> CatchUpAsync(Task<KvView> barrier)
    {
        var view = await barrier.ConfigureAwait(false);
        _context.Facts.Update(facts => facts with { HasCaughtUp = true });
        return view;
    }

    /// <summary>
    /// Returns a cached size, because many requests read the status, and measuring lists directories.
    /// </summary>
    private long GetStorageBytes()
    {
        var now = _context.Elapsed;
        var size = _storageSize;
        if (size is null || size.Bytes == 0 || now - size.At >= StorageSizeMaxAge)
        {
            try
            {
                _storageSize = size = new StorageSize(_storageBytes(), now);
            }
            catch (IOException)
            {
                // Listing fails when the process is out of file descriptors, for example. The size is only
                // informational, so return the last one instead of failing every caller that reads the status.
                return size?.Bytes ?? 0;
            }
        }

        return size.Bytes;
    }

    private void Submit<T>(ChannelWriter<T> channel, T item)
    {
        if (!channel.TryWrite(item))
        {
            throw new KvException(KvErrorCode.Overloaded);
        }

        Signal();
    }

    private void Signal()
    {
        if (Interlocked.Exchange(ref _signalled, 1) == 0)
        {
            _facade.Tell(Submitted.Instance, ActorRefs.NoSender);
        }
    }

    /// <summary>Changes the members and returns the outcome.</summary>
    /// <exception cref="KvException">The outcome did not become known in time.</exception>
    public async Task<ChangeOutcome> ChangeAsync(Configuration next, CancellationToken cancellationToken)
    {
        var change = new PendingChange(next);
        Submit(_changes.Writer, change);
        return await change.AnswerAsync(cancellationToken).ConfigureAwait(false);
    }

    private MemberInfo Describe(Member member, KvView view, MemberFacts facts)
    {
        var peer = facts.GetPeer(member.Id);
        var published = view.Members.GetValueOrDefault(member.Id.Value);
        return new MemberInfo(
            member.Id.Value,
            published?.Name ?? "",
            [member.Address],
            published?.ClientUrls ?? [],
            member.Kind != MemberKind.Voter
        )
        {
            IsReplica = member.IsReplica,
            IsStandby = member.Kind == MemberKind.Standby,
            IsUnreachable = peer.IsUnreachable,
            IsDiskFull = (member.Id == _context.Self ? facts.DiskLevel : peer.DiskLevel) == DiskLevel.Full,
        };
    }

    private sealed record StorageSize(long Bytes, TimeSpan At);
}
