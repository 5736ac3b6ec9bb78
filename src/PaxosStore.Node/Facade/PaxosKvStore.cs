using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Retired;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Rules.Requests;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Facade;

/// <summary>
/// Implements the store for the APIs in this process. Requests reach the facade actor through a bounded inbox, and
/// reads use immutable views.
/// </summary>
internal sealed class PaxosKvStore : IKvStore
{
    private static readonly TimeSpan StorageSizeMaxAge = TimeSpan.FromSeconds(1);

    private readonly MemberContext _context;
    private readonly KvStateMachine _state;
    private readonly Func<long> _storageBytes;
    private readonly FactWriter<bool> _hasCaughtUp;
    private volatile StorageSize? _storageSize;

    public PaxosKvStore(
        MemberContext context,
        KvStateMachine state,
        FactWriter<bool> hasCaughtUp,
        Func<long> storageBytes
    )
    {
        _context = context;
        _state = state;
        _state.Memory.LimitBytes = MemoryLimit.HeapBytes;
        _storageBytes = storageBytes;
        _hasCaughtUp = hasCaughtUp;
    }

    public RequestInbox Inbox { get; } = new();

    /// <summary>
    /// Whether the first linearizable read has completed. Journal replay is not enough to serve clients: the last
    /// entries may be chosen without being marked as such, and one of them may have enabled authentication. A new
    /// cluster must also have its settings, or its first requests would meet feature level 1 and no quota. A cluster
    /// that has skipped a release must have risen to a level whose commands the APIs send.
    /// </summary>
    public bool HasState => _context.Facts.HasCaughtUp;

    public bool HasLeader => _context.Facts.LeaderForClients != 0;

    public Outage Outage => _context.Facts.Outage;

    public KvView View => HasState ? _context.View : throw new KvException(KvErrorCode.NotReady);

    public MemoryAccount Memory => _state.Memory;

    public TimeSpan RequestTimeout => _context.Settings.RequestTimeout;

    /// <inheritdoc cref="StoreStatus.LacksVote"/>
    public bool LacksVote => _context.Newest.IsVoter(_context.Self) && !_context.Facts.Acceptor.MayVote;

    /// <inheritdoc cref="StoreStatus.StorageBytes"/>
    public long StorageBytes => GetStorageBytes();

    private KvStateMachine State => HasState ? _state : throw new KvException(KvErrorCode.NotReady);

    /// <summary>Pins the current state.</summary>
    public KvPin Pin() => State.PinView();

    /// <inheritdoc cref="IStoreAdmin.WaitForBackupMemoryAsync"/>
    public ValueTask WaitForBackupMemoryAsync(CancellationToken cancellation) =>
        _state.Memory.WaitForSecondCopyAsync(cancellation);

    public TimeSpan LogTimeEstimate
    {
        get
        {
            var applied = _context.Facts.Applied;
            return applied.View.LogTime + (_context.Elapsed - applied.At);
        }
    }

    public StoreStatus Status
    {
        get
        {
            var applied = _context.Facts.Applied;
            var view = applied.View;
            var facts = _context.Facts;
            var configuration = _context.Newest;
            return new StoreStatus(
                ClusterId: _context.ClusterId,
                MemberId: _context.Self.Value,
                LeaderId: facts.LeaderForClients,
                Term: view.Term,
                ChosenSlot: applied.ChosenSlot,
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
                RefusesData = facts.RefusesData,
                StuckSlot = _context.Facts.FindStuckSlot(_context.Elapsed),
                Staleness = facts.GetStaleness(_context.Elapsed),
            };
        }
    }

    public async ValueTask<KvResult> ExecuteAsync(KvCommand command, CancellationToken cancellationToken)
    {
        if (command.WritesRawRecords())
        {
            throw new KvException(KvErrorCode.PermissionDenied);
        }

        command = Proposal.Adapt(command, _context.View);

        // Refuse new data before it is proposed. Even a command that the state machine rejects takes space in the
        // journals, and the remaining space is needed for the deletes that free the disks.
        if (_context.Facts.RefusesData && command.AddsData())
        {
            throw new KvException(KvErrorCode.NoSpace);
        }

        var write = new PendingWrite(command);
        Inbox.Submit(write);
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

        return new(HasState ? ReadLatestAsync(cancellationToken) : WaitForStateAsync(cancellationToken));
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

    /// <summary>Returns whether a state has what <see cref="HasState"/> waits for.</summary>
    public bool CanServe(KvView view) =>
        view.Cluster.IsConfigured && view.Cluster.Settings.FeatureLevel >= _context.Settings.MinFeatureLevel;

    /// <summary>Reads linearizably, also in a new cluster that has no settings yet.</summary>
    public async Task<KvView> CatchUpAsync(CancellationToken cancellation)
    {
        var view = await ReadLatestAsync(cancellation).ConfigureAwait(false);
        if (CanServe(view))
        {
            _hasCaughtUp.Publish(true);
        }

        return view;
    }

    private Task<KvView> ReadLatestAsync(CancellationToken cancellation) =>
        Inbox.SubmitRead().Completion.Task.WaitAsync(cancellation);

    private async Task<KvView> WaitForStateAsync(CancellationToken cancellation)
    {
        var view = await CatchUpAsync(cancellation).ConfigureAwait(false);
        if (CanServe(view))
        {
            return view;
        }

        return await _context
            .Facts.Changes.WaitAsync(() => HasState, RequestTimeout, cancellation)
            .ConfigureAwait(false)
            ? View
            : throw new KvException(KvErrorCode.Timeout);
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
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Listing fails when the process is out of file descriptors, for example. The size is only
                // informational, so return the last one instead of failing every caller that reads the status.
                return size?.Bytes ?? 0;
            }
        }

        return size.Bytes;
    }

    /// <summary>Changes the members and returns the outcome.</summary>
    /// <exception cref="KvException">The outcome did not become known in time.</exception>
    public async Task<ChangeOutcome> ChangeAsync(Configuration next, CancellationToken cancellationToken)
    {
        var change = new PendingChange(next);
        Inbox.Submit(change);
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
            IsDiskFull = (member.Id == _context.Self ? facts.Acceptor.DiskLevel : peer.DiskLevel) == DiskLevel.Full,
        };
    }

    private sealed record StorageSize(long Bytes, TimeSpan At);
}
