using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Runtime;

/// <summary>The progress of the learner.</summary>
/// <param name="View">The applied state.</param>
/// <param name="At">The elapsed time at which the member applied its last slot.</param>
/// <param name="ChosenSlot">The slot up to which all are known to be chosen. It never decreases.</param>
internal sealed record AppliedState(KvView View, TimeSpan At, long ChosenSlot);

/// <summary>The facts that the actors and tasks of a member share. Quorums never depend on them.</summary>
/// <remarks>All times are those of <see cref="MemberContext.Elapsed"/>.</remarks>
internal sealed record MemberFacts
{
    /// <summary>Whether the identity is final. Until then the process must not use its member ID.</summary>
    public bool HasStarted { get; init; }

    /// <inheritdoc cref="MemberContext.Generation"/>
    public Generation? Generation { get; init; }

    /// <summary>The reason why a member that has not joined a cluster yet is waiting, or null.</summary>
    public string? JoinProgress { get; init; }

    /// <summary>Whether the member has completed a linearizable read since it started.</summary>
    public bool HasCaughtUp { get; init; }

    /// <summary>Whether this member is a voter, and the change that made it one is done.</summary>
    public bool MayVote { get; init; }

    /// <summary>The highest configuration version that is known to be done.</summary>
    public long DoneVersion { get; init; }

    /// <summary>The sequence number of the last durable journal write, or 0 if none is known yet.</summary>
    public long LastWrite { get; init; }

    /// <summary>Whether a planned stop has begun. Losing the leader is then no reason for a warning.</summary>
    public bool IsStopping { get; init; }

    /// <summary>Whether the directory is marked as outdated, so that the next start replaces the member.</summary>
    public bool IsOutdated { get; init; }

    /// <summary>Whether the member stops because its log or state differs from that of the others.</summary>
    public bool IsCorrupt { get; init; }

    /// <inheritdoc cref="MemberStatus.RequestsAuthOff"/>
    public bool RequestsAuthOff { get; init; }

    /// <summary>The ID of the leader, or 0.</summary>
    public ulong Leader { get; init; }

    /// <summary>Whether the process has known a leader since its start.</summary>
    public bool HasHadLeader { get; init; }

    /// <inheritdoc cref="MemberStatus.AwaitedStandbys"/>
    public ImmutableArray<string> AwaitedStandbys { get; init; } = [];

    /// <summary>The former members that have confirmed to this process that they are fenced.</summary>
    public ImmutableHashSet<FormerMember> Fenced { get; init; } = [];

    /// <summary>When this member last led or heard from a leader.</summary>
    public TimeSpan LeaderContactAt { get; init; }

    /// <inheritdoc cref="SnapshotStatus"/>
    public SnapshotStatus Snapshots { get; init; }

    /// <summary>Why the last truncation of the journal has failed, or null.</summary>
    public string? JournalDeleteError { get; init; }

    /// <inheritdoc cref="StorageStatus.IsDatabaseDown"/>
    public bool IsDatabaseDown { get; init; }

    /// <inheritdoc cref="StorageStatus.Level"/>
    public DiskLevel DiskLevel { get; init; }

    /// <summary>The lowest level that a quorum of the reachable voters does not exceed.</summary>
    public DiskLevel QuorumDiskLevel { get; init; }

    public ImmutableDictionary<MemberId, PeerFacts> Peers { get; init; } = [];

    public PeerFacts GetPeer(MemberId id) => Peers.GetValueOrDefault(id, PeerFacts.None);

    public MemberFacts WithPeer(MemberId id, Func<PeerFacts, PeerFacts> change) =>
        this with
        {
            Peers = Peers.SetItem(id, change(GetPeer(id))),
        };

    /// <summary>Computes <see cref="QuorumDiskLevel"/>. Without a quorum, disks are not the problem.</summary>
    public MemberFacts CompareDisks(MemberId self, Configuration members) =>
        this with
        {
            QuorumDiskLevel = members
                .Voters.Where(voter => !GetPeer(voter).IsUnreachable)
                .Select(voter => voter == self ? DiskLevel : GetPeer(voter).DiskLevel)
                .Order()
                .ElementAtOrDefault(members.QuorumSize - 1),
        };
}
