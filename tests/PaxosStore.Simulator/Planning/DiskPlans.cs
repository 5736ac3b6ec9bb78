using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>A disk with a size. Its troubles end with the faults at the latest. Times are microseconds.</summary>
/// <param name="Bytes">The size of the disk.</param>
/// <param name="FillsFrom">When a foreign file begins to grow.</param>
/// <param name="FillsFor">The time in which that file would take the whole disk.</param>
/// <param name="FailsFrom">When snapshots begin to fail.</param>
/// <param name="FailsFor">How long they fail.</param>
internal sealed record DiskPlan(long Bytes, long FillsFrom, long FillsFor, long FailsFrom, long FailsFor);

/// <summary>Generates runs in which disks have a size and fill slowly; see <see cref="SizedDisks"/>.</summary>
internal static class DiskPlans
{
    /// <summary>The scale of <see cref="DiskUsage"/>: a few records.</summary>
    public const int SegmentBytes = 2_048;

    public const int QuotaBytes = 8 * SegmentBytes;

    private const long DocumentedBytes = (6 * QuotaBytes) + (8 * SegmentBytes);

    public static Plan Draw(SplitMix r)
    {
        var usual = UsualPlans.DrawSimple(r);
        var nodes = usual.FirstNodes;
        var end = usual.FaultsEnd + 1_000_000 + r.Below(2_000_000);
        var faults = usual.Faults.Concat(Faults.DrawRandom(r, nodes, usual.FaultsEnd, end));
        if (r.Below(2) == 0)
        {
            var (node, at) = (r.Below(nodes), r.Below((int)end));
            faults = faults.Append(
                new Fault(FaultKind.Crash)
                {
                    At = at,
                    Node = node,
                    For = r.Below((int)end / 2),
                }
            );
        }

        var stateBytes = Plan.Pick(r, 0, QuotaBytes / 2, QuotaBytes, 2 * QuotaBytes);
        var shared = r.Below(2) == 0 ? DrawDisk(r, end, stateBytes) : null;
        return usual with
        {
            FaultsEnd = end,
            Faults = Faults.Merge(faults),
            Drop = Plan.Pick(r, 0, 0, 0.01),
            Tail = Plan.Pick(r, 0, 0.01),
            DelayMean = 500,
            DiskMean = Plan.Pick(r, 300, 2_000),
            ThinkMean = Plan.Pick(r, 3_000, 10_000),
            ReadShare = 0.2,

            // These limits have about the same ratio to a segment as in the product.
            Options = usual.Options with
            {
                MessageBytes = Math.Min(usual.Options.MessageBytes, SegmentBytes / 4),
                MaxBatchBytes = Math.Min(usual.Options.MaxBatchBytes, SegmentBytes / 8),
                PipelineBytes = SegmentBytes,
                LogMemoryBytes = 2 * SegmentBytes,
                BacklogBytes = 8 * SegmentBytes,
            },
            SnapshotEvery = Plan.Pick(r, 20, 60, 100_000),
            SnapshotPadding = stateBytes,
            PieceBytes = 4_000,
            Disks = [.. Enumerable.Range(0, nodes).Select(_ => shared ?? DrawDisk(r, end, stateBytes))],
        };
    }

    /// <summary>A small state may get a small disk, on which a peer's log exceeds the journal's limit.</summary>
    private static DiskPlan DrawDisk(SplitMix r, long end, int stateBytes) =>
        new(
            Bytes: stateBytes < QuotaBytes && r.Below(2) == 0
                ? (2 * stateBytes) + (28 * SegmentBytes)
                : DocumentedBytes * Plan.Pick(r, 1, 1, 1, 4),
            FillsFrom: r.Below(3) == 0 ? end : r.Below((int)end),
            FillsFor: 300_000 + r.Below((int)end),
            FailsFrom: r.Below(2) == 0 ? end : r.Below((int)end),
            FailsFor: r.Below((int)end)
        );
}
