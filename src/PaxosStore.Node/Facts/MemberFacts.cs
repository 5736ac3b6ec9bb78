using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Facts;

/// <summary>
/// Reads the facts that the parts of a member publish, on any thread. It can change none; see
/// <see cref="FactWriters"/>. Quorums never depend on these facts.
/// </summary>
/// <remarks>All times are those of <see cref="MemberClock.Elapsed"/>.</remarks>
internal sealed class MemberFacts(FactWriters facts)
    : IRoleFacts,
        IProposerInputs,
        IAcceptorInputs,
        IChecksumInputs,
        IFacadeInputs
{
    private Func<MemberId, DiskLevel?>? _findDiskLevel;

    public FactChanges Changes => facts.Changes;

    public MemberIdentity Identity => facts.Identity.Value.Identity;

    public MemberId Self => Identity.Self;

    /// <inheritdoc cref="IdentityFacts.Generation"/>
    public Generation? Generation => facts.Identity.Value.Generation;

    /// <summary>Gets whether the roles run. Until then the process must not use its member ID.</summary>
    public bool HasStarted => facts.HasStarted.Value;

    public LifeFacts Life => facts.Life.Value;

    /// <summary>Gets the reason why a member that has not joined a cluster yet is waiting, or null.</summary>
    public string? JoinProgress => facts.JoinProgress.Value;

    /// <summary>Gets whether the member has completed a linearizable read since it started.</summary>
    public bool HasCaughtUp => facts.HasCaughtUp.Value;

    public bool IsStopping => facts.IsStopping.Value;

    /// <inheritdoc cref="MemberStatus.RequestsAuthOff"/>
    public bool RequestsAuthOff => facts.RequestsAuthOff.Value;

    public LeaderFacts Leadership => facts.Leadership.Value;

    public MemberId? Leader => Leadership.Leader;

    public bool IsLeader => Leader == Self;

    public Outage Outage => facts.Service.Value.Outage;

    /// <summary>
    /// Gets the leader that clients are told of, or 0. The libraries and probes of all three APIs take a member that
    /// names a leader for one that serves.
    /// </summary>
    public ulong LeaderForClients => Outage == Outage.None ? Leader?.Value ?? 0 : 0;

    /// <inheritdoc cref="StorageStatus.PendingRepairs"/>
    public int PendingRepairs => facts.PendingRepairs.Value;

    /// <summary>Gets when this member last refused to hand over to each peer.</summary>
    public ImmutableDictionary<MemberId, TimeSpan> RejectedHandOvers => facts.RejectedHandOvers.Value;

    public FencingFacts Fencing => facts.Fencing.Value;

    public bool AwaitsStandby => !Fencing.AwaitedStandbys.IsEmpty;

    public AcceptorFacts Acceptor => facts.Acceptor.Value;

    public DatabaseStatus Database => facts.Database.Value;

    public bool IsDatabaseDown => Database.Error is not null;

    public LostFiles? LostFiles => facts.LostFiles.Value;

    public AppliedState Applied => facts.Applied.Value;

    public Configuration Newest => Applied.Configurations[^1].Configuration;

    /// <summary>
    /// Gets the highest configuration version that is known to be done. A removed member's acceptor no longer hears of
    /// that, but a quorum releases the member only when its removal is done.
    /// </summary>
    public long DoneVersion => Math.Max(Acceptor.DoneVersion, Life.IsReleased ? Newest.Version : 0);

    public LearnerFacts Learner => facts.Learner.Value;

    JournalStatus IRoleFacts.Journal => Acceptor.Journal;

    bool IRoleFacts.IsRemoved => Learner.IsRemoved;

    public ImmutableDictionary<MemberId, PeerFacts> Peers => facts.Peers.Value;

    /// <summary>Gets the lowest level that a quorum of the reachable voters does not exceed.</summary>
    public DiskLevel QuorumDiskLevel => GetQuorumLevel(Newest, _findDiskLevel ??= FindDiskLevel);

    public bool RefusesData => QuorumDiskLevel >= DiskLevel.RefusesData;

    /// <summary>Computes <see cref="QuorumDiskLevel"/>. Without a quorum, disks are not the problem.</summary>
    /// <param name="members">The members.</param>
    /// <param name="findLevel">Returns the level of a voter's disk, or null if the voter is unreachable.</param>
    public static DiskLevel GetQuorumLevel(Configuration members, Func<MemberId, DiskLevel?> findLevel)
    {
        // Each write asks, so this allocates nothing.
        for (var level = DiskLevel.Ample; level <= DiskLevel.Full; level++)
        {
            var voters = 0;
            foreach (var voter in members.Voters)
            {
                if (findLevel(voter) <= level && ++voters == members.QuorumSize)
                {
                    return level;
                }
            }
        }

        return DiskLevel.Ample;
    }

    /// <inheritdoc cref="Kv.StoreStatus.Staleness"/>
    public TimeSpan GetStaleness(TimeSpan now)
    {
        var contactAt = IsLeader ? now : Leadership.ContactAt;
        var behindSince = facts.Service.Value.BehindSince ?? now;
        return TimeSpan.FromTicks(Math.Max(0, now.Ticks - Math.Min(contactAt.Ticks, behindSince.Ticks)));
    }

    public PeerFacts GetPeer(MemberId id) => Peers.GetValueOrDefault(id, PeerFacts.None);

    /// <inheritdoc cref="ApplyWatchdog.FindStuckSlot"/>
    public long? FindStuckSlot(TimeSpan now) => facts.Watchdog.FindStuckSlot(now);

    private DiskLevel? FindDiskLevel(MemberId voter) =>
        voter == Self ? Acceptor.DiskLevel
        : GetPeer(voter) is { IsUnreachable: false } peer ? peer.DiskLevel
        : null;
}
