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

/// <summary>
/// The plan settings for snapshots, membership changes, storage faults and node speeds. They use a separate random
/// stream, so the rest of the plan does not depend on them.
/// </summary>
internal sealed record Extras
{
    public const int MaxNodes = 8;

    public required Churn Churn { get; init; }

    /// <summary>Gets the number of slots from a configuration's entry to the first slot that it governs.</summary>
    public required int Alpha { get; init; }

    /// <summary>Gets the number of spare nodes that may join.</summary>
    public required int Spares { get; init; }

    /// <summary>Gets the extra duration of the fault phase for <see cref="Churn"/>, in microseconds.</summary>
    public required long Longer { get; init; }

    /// <summary>Gets the mean time between two changes by an operator, in microseconds.</summary>
    public required long Pace { get; init; }

    /// <summary>
    /// Gets whether operators request conflicting changes: one from a muted leader, and one from its successor, which
    /// may crash while proposing it.
    /// </summary>
    public required bool Rivals { get; init; }

    /// <summary>Gets the number of slots between snapshots; 0 = no snapshots.</summary>
    public required int SnapshotEvery { get; init; }

    public required int PieceBytes { get; init; }

    /// <summary>Gets the number of bytes that make the snapshots of a protocol-only run larger.</summary>
    public int SnapshotPadding { get; init; }

    /// <summary>Gets the slot at which the run begins: 0 in a new cluster, and beyond 2^32 in an old one.</summary>
    public long Origin { get; init; }

    /// <summary>Gets whether storage faults happen.</summary>
    public required bool Storage { get; init; }

    /// <summary>
    /// Gets whether the run has five voters, one with a fast clock, and isolates each leader together with one
    /// neighbour while votes are delayed.
    /// </summary>
    public required bool Corners { get; init; }

    /// <summary>Gets whether the hosts start with empty disks, and must bootstrap their cluster first.</summary>
    public bool Fresh { get; init; }

    /// <summary>Gets the latency of each node's disk, as a multiple of the plan's.</summary>
    public required double[] DiskFactors { get; init; }

    /// <summary>Gets the delay that each node's network adds, in microseconds.</summary>
    public required long[] Delays { get; init; }

    /// <summary>
    /// Gets the bandwidth of each node's links, in bytes per second. Such links keep the order of messages. Null if the
    /// links have no limit and reorder messages.
    /// </summary>
    public long[]? Bandwidths { get; init; }

    /// <summary>Gets the rate of each node's monotonic clock.</summary>
    public required double[] Rates { get; init; }

    /// <summary>
    /// Gets whether the core (the nodes that must make progress) is selected at the end of the run instead of in the
    /// plan.
    /// </summary>
    public bool CoreIsFound => Churn != Churn.None || Storage;

    public static Extras Draw(SplitMix r, int nodes, bool corners)
    {
        var churn = r.Below(4) == 0 && !corners ? (Churn)(1 + r.Below(4)) : Churn.None;
        var spares = churn == Churn.None ? 0 : Math.Min(MaxNodes - nodes, 2 + r.Below(4));
        var mixed = r.Below(4) == 0;
        return new Extras
        {
            Churn = churn,
            Alpha = churn == Churn.None ? Configuration.DefaultAlpha : Plan.Pick(r, 1, 2, 4, 16, 64),
            Spares = spares,
            Longer = churn == Churn.None ? 0 : 500_000 + r.Below(1_500_000),
            Pace = Plan.Pick(r, 20_000, 60_000, 150_000),
            Rivals = r.Below(3) == 0,
            SnapshotEvery = r.Below(churn == Churn.None ? 2 : 4) == 0 ? 0 : Plan.Pick(r, 2, 5, 10, 20, 40),
            PieceBytes = Plan.Pick(r, 16, 40, 1_000),
            Storage = r.Below(4) == 0,
            Corners = corners,
            Origin = DrawOrigin(r),
            DiskFactors = [.. Enumerable.Range(0, nodes + spares).Select(_ => mixed ? Plan.Pick(r, 0.3, 1, 1, 3) : 1)],
            Delays =
            [
                .. Enumerable.Range(0, nodes + spares).Select(_ => mixed ? Plan.Pick(r, 0, 0, 2_000, 5_000) : 0L),
            ],
            Rates =
            [
                .. Enumerable
                    .Range(0, nodes + spares)
                    .Select(i =>
                    {
                        if (corners)
                        {
                            return i == 0 ? 1.1 : 0.9;
                        }

                        return mixed ? 0.9 + (r.Below(21) / 100.0) : 1;
                    }),
            ],
        };
    }

    /// <summary>A quarter of the runs are old. Some of those cross a multiple of 2^31.</summary>
    public static long DrawOrigin(SplitMix r) => r.Below(4) == 0 ? ((3L + r.Below(4)) << 31) - r.Below(200) : 0;

    public override string ToString() =>
        $"members: {Churn} every {Pace} us, alpha {Alpha}, {Spares} "
        + $"spares{(Rivals ? ", rivals" : "")}{(Fresh ? ", all new" : "")}; snapshots: every {SnapshotEvery} "
        + $"slots, pieces of {PieceBytes} B, from slot {Origin}; speeds: disks "
        + $"{string.Join(' ', DiskFactors)}, networks {string.Join(' ', Delays)}, clocks "
        + $"{string.Join(' ', Rates)}, bandwidths {(Bandwidths is null ? "unlimited" : string.Join(' ', Bandwidths))}";
}
