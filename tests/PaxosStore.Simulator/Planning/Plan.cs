using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>How the operators of a run change the members.</summary>
internal enum Churn
{
    /// <summary>The membership never changes.</summary>
    None,

    /// <summary>Random changes: add, promote, remove, hand over leadership, and unsafe ones.</summary>
    Random,

    /// <summary>Grow to five voters.</summary>
    Grow,

    /// <summary>Shrink to one voter.</summary>
    Shrink,

    /// <summary>Replace one node after the other.</summary>
    Replace,
}

/// <summary>State of the nodes outside the core while the core must make progress at the end.</summary>
internal enum Frozen
{
    Dead,
    Mute,
    Deaf,
    Slow,
}

/// <summary>
/// Everything that determines a run: sizes, rates, faults. A <see cref="Simulator.World"/> draws it, or a
/// <see cref="PlanFile"/> holds it. Times are microseconds, and node 0 is the n1 of the trace.
/// </summary>
/// <remarks>
/// Plan files omit the defaults. So give a new setting the default that leaves a run as it was, and keep the other
/// defaults: otherwise the stored plans mean other runs, and may miss their mutants.
/// </remarks>
internal sealed record Plan
{
    public const long Heartbeat = 20_000;
    public const long ElectionTimeout = 120_000;
    public const int MaxNodes = 8;

    /// <summary>Gets the name of the world that has drawn the plan. The run does not depend on it.</summary>
    public string? World { get; init; }

    /// <summary>Gets the seed of the choices that the plan leaves open, such as the delay of each message.</summary>
    public ulong Seed { get; init; }

    // The kind of run.

    public Load Load { get; init; }

    public Story Story { get; init; }

    /// <summary>Gets whether this is a <see cref="FullSystem.QuotaRun"/>, which reads only the seed.</summary>
    public bool IsQuotaRun { get; init; }

    /// <summary>Gets whether this is a <see cref="FullSystem.NeighbourRun"/>, which reads only the seed.</summary>
    public bool IsNeighbourRun { get; init; }

    /// <summary>Gets what is slow in a run of <see cref="SlowPlans"/>, and null in any other.</summary>
    public Slowness? Slowness { get; init; }

    // Members.

    public int Voters { get; init; } = 3;

    public int NonVoting { get; init; }

    /// <summary>Gets the number of spare nodes that may join.</summary>
    public int Spares { get; init; }

    /// <summary>Gets the number of hosts in a run of <see cref="HealingPlans"/>, and 0 in any other.</summary>
    public int Hosts { get; init; }

    /// <summary>Gets whether the hosts start with empty disks, and must bootstrap their cluster first.</summary>
    public bool Fresh { get; init; }

    /// <summary>Gets the slot at which the run begins: 0 in a new cluster, and beyond 2^32 in an old one.</summary>
    public long Origin { get; init; }

    /// <summary>Gets the number of slots from a configuration's entry to the first slot that it governs.</summary>
    public int Alpha { get; init; } = Configuration.DefaultAlpha;

    public Churn Churn { get; init; }

    /// <summary>Gets the mean time between two changes by an operator.</summary>
    public long Pace { get; init; } = Heartbeat;

    /// <summary>
    /// Gets whether operators request conflicting changes: one from a muted leader, and one from its successor, which
    /// may crash while proposing it.
    /// </summary>
    public bool Rivals { get; init; }

    /// <summary>Gets the limits of the protocol. Its timeouts are always those of the simulator.</summary>
    public PaxosOptions Options
    {
        get;
        init => field = WithTimeouts(value);
    } = WithTimeouts(new());

    // Snapshots.

    /// <summary>Gets the number of slots between snapshots; 0 = no snapshots.</summary>
    public int SnapshotEvery { get; init; }

    public int PieceBytes { get; init; } = 1_000;

    /// <summary>Gets the number of bytes that make the snapshots of a protocol-only run larger.</summary>
    public int SnapshotPadding { get; init; }

    // The network, disks and clocks.

    /// <summary>Gets the longest time until a role sees a fact of another role.</summary>
    public long FactDelay { get; init; }

    public double Drop { get; init; }

    public double Duplicate { get; init; }

    /// <summary>Gets the share of the messages that arrive late, by <see cref="TailMean"/> on average.</summary>
    public double Tail { get; init; }

    public long TailMean { get; init; } = ElectionTimeout;

    public long DelayMean { get; init; } = 500;

    public long DiskMean { get; init; } = 300;

    /// <summary>Gets the time in which a node without files reads entries or a snapshot's piece for a peer.</summary>
    public long ServeDelay { get; init; }

    /// <summary>Gets the delay that each node's network adds, or null for none.</summary>
    public long[]? Delays { get; init; }

    /// <summary>
    /// Gets the bandwidth of each node's links, in bytes per second. Such links keep the order of messages. Null if the
    /// links have no limit and reorder messages.
    /// </summary>
    public long[]? Bandwidths { get; init; }

    /// <summary>Gets the latency of each node's disk as a multiple of the plan's, or null for equal disks.</summary>
    public double[]? DiskFactors { get; init; }

    /// <summary>Gets the rate of each node's monotonic clock, or null for exact clocks.</summary>
    public double[]? ClockRates { get; init; }

    /// <summary>Gets the disk of each node in a run of <see cref="DiskPlans"/>, and null in any other.</summary>
    public DiskPlan[]? Disks { get; init; }

    /// <summary>Gets the disk of each node in a run of <see cref="FilePlans"/>, and null in any other.</summary>
    public DiskPlan[]? FileDisks { get; init; }

    // Faults, and their end.

    public IReadOnlyList<Fault> Faults { get; init; } = [];

    public long FaultsEnd { get; init; }

    /// <summary>
    /// Gets the nodes that must make progress at the end: a quorum of voters, sometimes more. Null if the run selects
    /// them at its end, because it changes the members or destroys disks.
    /// </summary>
    public int[]? Core { get; init; }

    public Frozen Rest { get; init; }

    // Clients.

    public int Clients { get; init; } = 1;

    public long ThinkMean { get; init; } = 10_000;

    public double ReadShare { get; init; } = 0.2;

    public int CommandBytes { get; init; } = 24;

    // The whole store.

    public long RequestTimeout { get; init; } = 10 * ElectionTimeout;

    /// <summary>Gets the units of a client's share of a batch, or null for the product's.</summary>
    public long? BatchShare { get; init; }

    /// <summary>Gets the node that may restart with a history that the others don't have, or null.</summary>
    public int? DivergingNode { get; init; }

    /// <summary>Gets whether the run lasts until ZooKeeper's empty containers are deleted.</summary>
    public bool AwaitsContainers { get; init; }

    /// <summary>Gets the client steps of a whole-store run, or null in a protocol-only run.</summary>
    public IReadOnlyList<FullSystem.Step>? Steps { get; init; }

    /// <summary>Gets the number of nodes at the beginning.</summary>
    public int FirstNodes => Voters + NonVoting;

    public int Nodes => FirstNodes + Spares;

    /// <summary>Derives the seed of an independent random stream for one purpose.</summary>
    public static ulong Mix(ulong seed, ulong purpose) =>
        new SplitMix((seed * 0x9E3779B97F4A7C15) ^ (purpose * 0xD1B54A32D192ED03)).Next();

    public static T Pick<T>(SplitMix r, params ReadOnlySpan<T> choices) => choices[r.Below(choices.Length)];

    public override string ToString() => PlanFile.Format(this);

    private static PaxosOptions WithTimeouts(PaxosOptions options) =>
        options with
        {
            HeartbeatInterval = TimeSpan.FromMicroseconds(Heartbeat),
            ElectionTimeout = TimeSpan.FromMicroseconds(ElectionTimeout),
            SilenceLimit = TimeSpan.FromMicroseconds(10 * ElectionTimeout),
        };
}
