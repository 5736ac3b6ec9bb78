using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv;

/// <summary>
/// The store as an API sees it: one node of the cluster, which serves any request. The cluster agrees on writes by
/// consensus, linearizable reads get a barrier from the leader, and watchers follow the event history. All members are
/// safe to call from any thread and never block.
/// </summary>
public interface IKvStore
{
    /// <summary>This node's identity and its view of the cluster. Local, needs no quorum.</summary>
    StoreStatus Status { get; }

    /// <summary>
    /// Whether this node has caught up with its cluster since it started; it never becomes false again. Until then
    /// reads and writes wait, and <see cref="View"/>, <see cref="Watch"/> and backups fail with
    /// <see cref="KvErrorCode.NotReady"/>.
    /// </summary>
    bool HasState { get; }

    /// <summary>The state that this node has applied: what a serializable, possibly stale read sees.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.NotReady"/>.</exception>
    KvView View { get; }

    /// <summary>
    /// Estimate of the log time if something were applied now. The log of an idle store stands still while key leases
    /// run on, so APIs show remaining TTLs by this. No decision depends on it.
    /// </summary>
    TimeSpan LogTimeEstimate => View.LogTime;

    /// <summary>Agrees on <paramref name="command"/>. Completes once this node has applied it.</summary>
    /// <exception cref="KvException">
    /// The state machine refused the command, or the store could not decide it in time.
    /// <see cref="KvException.Outcome"/> tells <see cref="KvOutcome.DidNotHappen"/> from
    /// <see cref="KvOutcome.Unknown"/>.
    /// </exception>
    /// <exception cref="OperationCanceledException">
    /// <paramref name="cancellationToken"/> fired; the outcome is unknown.
    /// </exception>
    ValueTask<KvResult> ExecuteAsync(KvCommand command, CancellationToken cancellationToken);

    /// <summary>
    /// Returns an immutable view that is at least as new as everything acknowledged before the call
    /// (<see cref="ReadConsistency.Linearizable"/>), or this node's newest
    /// (<see cref="ReadConsistency.Serializable"/>). Evaluate requests on it on the caller's own thread.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Timeout"/>: no quorum answered within the request time-out.
    /// <see cref="KvErrorCode.Overloaded"/>, <see cref="KvErrorCode.Stopped"/>.
    /// </exception>
    ValueTask<KvView> ReadAsync(ReadConsistency consistency, CancellationToken cancellationToken);

    /// <summary>
    /// Returns this node's state once it has reached <paramref name="revision"/>, for a client that saw that revision
    /// on another node and must not go back in time. Needs no quorum.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Timeout"/>: the node did not reach the revision within the request time-out.
    /// </exception>
    ValueTask<KvView> ReadAsync(long revision, CancellationToken cancellationToken);

    /// <summary>Opens a watcher: a cursor into the event history plus a wake-up.</summary>
    IKvWatcher Watch(WatchSpec spec);
}

/// <summary>How fresh a read must be.</summary>
public enum ReadConsistency
{
    /// <summary>Reflects every write acknowledged before the read began. Needs a quorum.</summary>
    Linearizable,

    /// <summary>Reflects what this node has applied. Needs no other node, may be stale.</summary>
    Serializable,
}

/// <summary>A node's view of itself and the cluster. Ids are opaque positive integers, equal on all members.</summary>
/// <param name="ClusterId">Identity of the cluster, equal on all members and stable for its life.</param>
/// <param name="MemberId">Identity of this node.</param>
/// <param name="LeaderId">The leader this node follows, or 0 when it knows none.</param>
/// <param name="Term">
/// Ballot round of the applied log, which etcd's clients know as <c>raft_term</c>. Never decreases on a node.
/// </param>
/// <param name="ChosenSlot">Highest slot that this node knows to be chosen together with all before it.</param>
/// <param name="AppliedSlot">Highest slot applied to the state.</param>
/// <param name="StorageBytes">Bytes that the node's durable storage occupies.</param>
/// <param name="StorageBytesInUse">See <see cref="KvView.UsedBytes"/>.</param>
/// <param name="IsNonVoting">True while the node has no vote.</param>
/// <param name="LacksVote">
/// True while the node is a voter whose vote does not count: its journal is new or has lost records, and the other
/// members have not yet told it what it must know. Stopping another member now may leave the cluster without a quorum.
/// </param>
/// <param name="Members">All members in the order of the configuration.</param>
public sealed record StoreStatus(
    ulong ClusterId,
    ulong MemberId,
    ulong LeaderId,
    ulong Term,
    long ChosenSlot,
    long AppliedSlot,
    long StorageBytes,
    long StorageBytesInUse,
    bool IsNonVoting,
    bool LacksVote,
    IReadOnlyList<MemberInfo> Members
)
{
    /// <summary>The slot that this member has been applying for a minute or more; null if there is none.</summary>
    public long? StuckSlot { get; init; }

    /// <summary>Describes a full disk that keeps this member from applying writes; null if there is none.</summary>
    public string? DiskProblem
    {
        get
        {
            if (Members.Any(member => member.Id == MemberId && member.IsDiskFull))
            {
                return "the disk of this member is full";
            }

            var voters = Members.Where(member => !member.IsNonVoting).ToList();
            var hasQuorum = voters.Count(member => member.IsHealthy) > voters.Count / 2;
            return !hasQuorum && voters.Any(member => member.IsDiskFull)
                ? "too few reachable members have free disk space"
                : null;
        }
    }
}

/// <summary>One member of the cluster.</summary>
/// <param name="Id">Its identity.</param>
/// <param name="Name">Its human-readable name; empty until it has started once.</param>
/// <param name="PeerUrls">The URLs for its peers.</param>
/// <param name="ClientUrls">The URLs for its clients; empty until it has started once.</param>
/// <param name="IsNonVoting">True when it has no vote (etcd: learner).</param>
public sealed record MemberInfo(
    ulong Id,
    string Name,
    IReadOnlyList<string> PeerUrls,
    IReadOnlyList<string> ClientUrls,
    bool IsNonVoting
)
{
    /// <summary>Whether the member left the last ping of this node unanswered.</summary>
    public bool IsUnreachable { get; init; }

    /// <summary>Whether the member reports a full disk. It does not vote then.</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>Whether the member is reachable and can write.</summary>
    public bool IsHealthy => !IsUnreachable && !IsDiskFull;
}
