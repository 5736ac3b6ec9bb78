using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>The limits of an exploration. Within them it leaves nothing out.</summary>
internal sealed record Bounds
{
    /// <summary>Number of voters, n1 … nN.</summary>
    public int Nodes { get; init; } = 3;

    /// <summary>Number of slots; proposals for later ones get lost.</summary>
    public int Slots { get; init; } = 2;

    /// <summary>Attempts to lead by all nodes together.</summary>
    public int Ballots { get; init; } = 2;

    /// <summary>
    /// Number of nodes, from n1 on, that may try to lead. Ids only order ballots of the same round, so two candidates
    /// cover all cases with two ballots.
    /// </summary>
    public int Candidates { get; init; } = 2;

    /// <summary>Number of clients' commands. Each leader also proposes an opening no-op.</summary>
    public int Commands { get; init; } = 1;

    /// <summary>Crashes of all nodes together, each with a restart from the durable records.</summary>
    public int Crashes { get; init; } = 1;

    /// <summary>Number of times that a learner's time-out makes it ask a peer, for all nodes together.</summary>
    public int Fetches { get; init; } = 1;

    /// <summary>
    /// Whether messages between the roles of one node are steps of their own, instead of arriving at once.
    /// </summary>
    public bool RolesApart { get; init; }

    /// <summary>Whether promises report each vote in a separate part.</summary>
    public bool PromisesInParts { get; init; }

    /// <summary>Whether leaders tell learners of votes.</summary>
    public bool TellsLearners { get; init; }

    /// <summary>Explores without reductions, for comparison. This takes many times as many states.</summary>
    public bool Plain { get; init; }

    /// <summary>Number of states after which the exploration gives up.</summary>
    public long MaxStates { get; init; } = long.MaxValue;

    /// <summary>
    /// The options of the roles. Time advances only when the exploration says so, so the defaults of all time-outs fit.
    /// </summary>
    public PaxosOptions Options =>
        new() { MessageBytes = PromisesInParts ? 1 : 1 << 20, TellsLearnersBelow = TellsLearners ? 5 : 0 };

    public override string ToString() =>
        $"{Nodes} nodes, {Slots} slots, {Ballots} ballots by "
        + $"n1{(Candidates > 1 ? $" to n{Candidates}" : "")}, {Commands} commands, {Crashes} crashes, {Fetches} "
        + "fetches"
        + (RolesApart ? ", roles apart" : "")
        + (PromisesInParts ? ", promises in parts" : "")
        + (TellsLearners ? ", learners told" : "")
        + (Plain ? ", plain" : "");
}
