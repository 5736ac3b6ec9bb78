using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>The bounds within which an exploration is exhaustive.</summary>
internal sealed record Bounds
{
    /// <summary>Gets the number of voters, n1 … nN.</summary>
    public int Nodes { get; init; } = 3;

    /// <summary>Gets the number of slots; proposals for later ones are dropped.</summary>
    public int Slots { get; init; } = 2;

    /// <summary>Gets the maximum number of ballots, across all nodes.</summary>
    public int Ballots { get; init; } = 2;

    /// <summary>
    /// Gets the number of nodes, from n1 on, that may try to lead. IDs only order ballots of the same round, so two
    /// candidates cover all cases with two ballots.
    /// </summary>
    public int Candidates { get; init; } = 2;

    /// <summary>Gets the number of clients' commands. Each leader also proposes an opening no-op.</summary>
    public int Commands { get; init; } = 1;

    /// <summary>
    /// Gets the maximum number of crashes, across all nodes. A crashed node restarts from its durable records.
    /// </summary>
    public int Crashes { get; init; } = 1;

    /// <summary>Gets the maximum number of learner timeouts that trigger a fetch, across all nodes.</summary>
    public int Fetches { get; init; } = 1;

    /// <summary>Gets whether delivering a message between the roles of one node is a separate step.</summary>
    public bool RolesApart { get; init; }

    /// <summary>Gets whether promises report each vote in a separate part.</summary>
    public bool PromisesInParts { get; init; }

    /// <summary>Gets whether leaders have votes reported to learners.</summary>
    public bool NotifyLearners { get; init; }

    /// <summary>
    /// Gets whether state reductions are disabled. This visits many more states and serves to validate the reductions.
    /// </summary>
    public bool Plain { get; init; }

    /// <summary>Gets the maximum number of states to visit.</summary>
    public long MaxStates { get; init; } = long.MaxValue;

    /// <summary>
    /// Gets the protocol options. The explorer controls time, so the default timeouts are sufficient. It delays
    /// any message, so the leader need not delay its watermark.
    /// </summary>
    public PaxosOptions Options =>
        new()
        {
            MessageBytes = PromisesInParts ? 1 : 1 << 20,
            NotifyLearnersBelow = NotifyLearners ? 5 : 0,
            AnnounceDelay = TimeSpan.Zero,
        };

    public override string ToString() =>
        $"{Nodes} nodes, {Slots} slots, {Ballots} ballots by "
        + $"n1{(Candidates > 1 ? $" to n{Candidates}" : "")}, {Commands} commands, {Crashes} crashes, {Fetches} "
        + "fetches"
        + (RolesApart ? ", roles apart" : "")
        + (PromisesInParts ? ", promises in parts" : "")
        + (NotifyLearners ? ", learners told" : "")
        + (Plain ? ", plain" : "");
}
