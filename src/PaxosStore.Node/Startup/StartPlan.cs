using PaxosStore.Consensus;

namespace PaxosStore.Node.Startup;

/// <summary>The flags and random numbers that the startup decision uses.</summary>
/// <param name="Directory">The data directory, for messages.</param>
/// <param name="Founder">The identity to use if the node founds a cluster, with a new random incarnation.</param>
/// <param name="RandomId">A new random number, from which a new journal or cluster takes its id.</param>
internal sealed record StartFlags(string Directory, DirectoryIdentity Founder, ulong RandomId)
{
    /// <summary>Whether a node without data must not found a cluster.</summary>
    public bool Joins { get; init; }

    /// <summary>Whether the cluster state is <c>existing</c>, which etcd's procedure for a moved member sets.</summary>
    public bool IsMarkedExisting { get; init; }

    /// <summary>Whether the flags name another node.</summary>
    public bool HasPeers { get; init; }

    /// <summary>Whether the addresses in the flags override those in the member list.</summary>
    public bool MembersMoved { get; init; }

    /// <summary>The highest feature level that the program understands.</summary>
    public int MaxFeatureLevel { get; init; } = 1;

    /// <summary>The peer URL that follows from the flags.</summary>
    public string PeerUrl { get; init; } = "";

    /// <summary>Whether <see cref="PeerUrl"/> was set explicitly.</summary>
    public bool PeerUrlIsGiven { get; init; }
}

/// <summary>The ways in which a node starts.</summary>
internal enum StartAction
{
    /// <summary>Asks the peers, and founds a cluster with them unless they have one.</summary>
    Found,

    /// <summary>Asks the peers for a place in their cluster.</summary>
    Join,

    /// <summary>Continues from the journal and the newest usable snapshot.</summary>
    Resume,

    /// <summary>Sets a damaged journal aside. The node votes again after it has caught up from its peers.</summary>
    Repair,

    /// <summary>Forms a new cluster from a backup.</summary>
    Import,

    /// <summary>Forms a new cluster of one from this member's data.</summary>
    Recover,
}

/// <summary>The result of <see cref="StartDecision.Decide"/>.</summary>
internal abstract record StartOutcome;

/// <summary>The node must not start or modify any file.</summary>
/// <param name="Reason">The cause and the remedy.</param>
internal sealed record StartRefusal(string Reason) : StartOutcome;

/// <summary>Describes how the node starts.</summary>
/// <param name="Action">The kind of start.</param>
/// <param name="Identity">The content to write to the identity file before the first journal write.</param>
/// <param name="PeerUrl">The address at which peers reach the node.</param>
internal sealed record StartPlan(StartAction Action, DirectoryIdentity Identity, string PeerUrl) : StartOutcome
{
    /// <summary>The journal writes to resume from. If empty, the node starts a new journal.</summary>
    public IReadOnlyList<JournalWrite> Journal { get; init; } = [];

    /// <summary>Whether an unreadable write follows <see cref="Journal"/>.</summary>
    public bool HasUnreadableTail { get; init; }

    /// <summary>Describes the damage being repaired.</summary>
    public string? Damage { get; init; }

    /// <summary>The newest chosen configuration that the damaged journal shows.</summary>
    public Configuration? SalvagedMembers { get; init; }

    /// <summary>A warning about a conflict between the flags and the directory.</summary>
    public string? Warning { get; init; }

    /// <summary>Returns the initial state of the replica.</summary>
    public ReplicaStart ToReplicaStart(LogBase? snapshot) =>
        new(Identity.Node.Self, Identity.Start, Identity.Node.Incarnation)
        {
            Journal = Journal,
            HasUnreadableTail = HasUnreadableTail,
            Snapshot = snapshot,
            HasLostRecords = Identity.Node.HasLostRecords,
            JoinedAt = Identity.JoinedAt,
            IsSoleFounder = Identity.Recovered && Journal.Count == 0,
        };
}
