using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules;

namespace PaxosStore.Node.Facts;

/// <summary>Who the member is. Startup replaces the provisional identity before any role runs.</summary>
/// <param name="Identity">The IDs of the member and of its cluster.</param>
/// <param name="Generation">The cluster, or null until the identity file names it.</param>
internal sealed record IdentityFacts(MemberIdentity Identity, Generation? Generation = null);

/// <summary>What the monitor knows about the end of the member.</summary>
internal sealed record LifeFacts
{
    /// <summary>Whether a quorum has released the member after its removal.</summary>
    public bool IsReleased { get; init; }

    /// <summary>Whether the directory is marked as outdated, so that the next start replaces the member.</summary>
    public bool IsOutdated { get; init; }
}

/// <summary>What the proposer knows about the leader.</summary>
/// <param name="Leader">The leader, or null.</param>
/// <param name="HasHadLeader">Whether the process has known a leader since its start.</param>
/// <param name="ContactAt">When this member last led or heard from a leader.</param>
internal sealed record LeaderFacts(MemberId? Leader = null, bool HasHadLeader = false, TimeSpan ContactAt = default);

/// <summary>What the facade knows about the service that the member's clients get.</summary>
/// <param name="Outage">Why the member sends its clients away, if it does.</param>
/// <param name="BehindSince">When the member heard of the oldest slot that it has not applied, or null.</param>
internal sealed record ServiceFacts(Outage Outage = Outage.None, TimeSpan? BehindSince = null);

/// <summary>What the acceptor knows about its vote and its journal.</summary>
internal sealed record AcceptorFacts
{
    /// <summary>Whether this member is a voter, and the change that made it one is done.</summary>
    public bool MayVote { get; init; }

    /// <summary>The highest configuration version that the acceptor knows to be done.</summary>
    public long DoneVersion { get; init; }

    /// <summary>The sequence number of the last durable journal write, or 0 if none is known yet.</summary>
    public long LastWrite { get; init; }

    /// <summary>Why the last truncation of the journal has failed, or null.</summary>
    public string? DeleteError { get; init; }

    /// <inheritdoc cref="StorageStatus.Level"/>
    public DiskLevel DiskLevel { get; init; }

    /// <inheritdoc cref="JournalStatus"/>
    public JournalStatus Journal { get; init; } = JournalStatus.Initial;
}

/// <summary>What the member has made of the log so far.</summary>
/// <param name="View">The applied state, even if it is incomplete. It must not reach a client.</param>
/// <param name="Configurations">The configurations that govern the slots after the applied ones.</param>
internal sealed record AppliedState(KvView View, ImmutableArray<EffectiveConfiguration> Configurations)
{
    /// <summary>When the member applied its last slot.</summary>
    public TimeSpan At { get; init; }

    /// <summary>The slot up to which all are known to be chosen. It never decreases.</summary>
    public long ChosenSlot { get; init; }

    /// <summary>The latest membership changes, oldest first.</summary>
    public ImmutableList<MemberChange> MemberChanges { get; init; } = [];
}

/// <summary>What the learner knows beyond the applied state.</summary>
/// <param name="Snapshots">The status of its snapshots.</param>
/// <param name="SnapshotWork">The changes of snapshot files that were in progress when the learner stopped.</param>
/// <param name="IsCorrupt">Whether the member stops because its log or state differs from that of the others.</param>
internal sealed record LearnerFacts(SnapshotStatus Snapshots, Task SnapshotWork, bool IsCorrupt = false)
{
    /// <summary>Whether the roles must stop, because the member was removed.</summary>
    public bool IsRemoved { get; init; }

    /// <inheritdoc cref="Rules.ChecksumRules.IsNeeded"/>
    public bool IsNeeded { get; init; }

    /// <summary>The elapsed time before which the learner needs no tick, unless a message gives it work.</summary>
    public TimeSpan IdleUntil { get; init; }
}

/// <summary>What the guard against a split brain has found out.</summary>
/// <param name="AwaitedStandbys">See <see cref="MemberStatus.AwaitedStandbys"/>.</param>
/// <param name="Fenced">The former members that have confirmed to this process that they are fenced.</param>
internal sealed record FencingFacts(ImmutableArray<string> AwaitedStandbys, ImmutableHashSet<FormerMember> Fenced);
