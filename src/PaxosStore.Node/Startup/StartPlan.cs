using PaxosStore.Consensus;

namespace PaxosStore.Node.Startup;

/// <summary>What the operator asks of a start, and the random numbers that it may need.</summary>
/// <param name="Directory">The data directory, for messages.</param>
/// <param name="Founder">The identity that the flags give a founder, with a new random incarnation.</param>
/// <param name="RandomId">A new random number, from which a new journal or cluster takes its id.</param>
internal sealed record StartFlags(string Directory, DirectoryIdentity Founder, ulong RandomId)
{
    /// <summary>Whether a node without data joins a running cluster.</summary>
    public bool Joins { get; init; }

    /// <summary>The highest feature level that the program understands.</summary>
    public int MaxFeatureLevel { get; init; } = 1;

    /// <summary>The peer URL that follows from the flags.</summary>
    public string PeerUrl { get; init; } = "";

    /// <summary>Whether the operator named <see cref="PeerUrl"/>.</summary>
    public bool PeerUrlIsGiven { get; init; }
}

/// <summary>The ways in which a node starts.</summary>
internal enum StartAction
{
    /// <summary>Forms a new, empty cluster with the other founders.</summary>
    Found,

    /// <summary>Asks a running cluster for the member's identity.</summary>
    Join,

    /// <summary>Continues from the journal and the newest usable snapshot.</summary>
    Resume,

    /// <summary>Sets the journal aside, and votes only after the peers have told what it may have held.</summary>
    Repair,

    /// <summary>Forms a new cluster from a backup.</summary>
    Import,

    /// <summary>Forms a new cluster of one from this member's data.</summary>
    Recover,
}

/// <summary>The result of <see cref="StartDecision.Decide"/>.</summary>
internal abstract record StartOutcome;

/// <summary>The node must not start, and must change no file.</summary>
/// <param name="Reason">What is wrong, and the operator's next step.</param>
internal sealed record StartRefusal(string Reason) : StartOutcome;

/// <summary>The node starts.</summary>
/// <param name="Action">How it starts.</param>
/// <param name="Identity">What the identity file must hold before the node writes to its journal.</param>
/// <param name="PeerUrl">The address at which peers reach the node.</param>
internal sealed record StartPlan(StartAction Action, DirectoryIdentity Identity, string PeerUrl) : StartOutcome
{
    /// <summary>The writes that the node continues. Without any, it begins a new journal.</summary>
    public IReadOnlyList<JournalWrite> Journal { get; init; } = [];

    /// <summary>The damage that a repair makes up for.</summary>
    public string? Damage { get; init; }

    /// <summary>Tells the operator where the flags and the directory disagree.</summary>
    public string? Warning { get; init; }

    /// <summary>Returns what the replica starts from.</summary>
    public ReplicaStart ToReplicaStart(LogBase? snapshot) =>
        new(Identity.Node.Self, Identity.Start, Identity.Node.Incarnation)
        {
            Journal = Journal,
            Snapshot = snapshot,
            IsForgetful = Identity.Node.Forgetful,
            JoinedAt = Identity.JoinedAt,
            FoundsAlone = Identity.Recovered && Journal.Count == 0,
        };
}
