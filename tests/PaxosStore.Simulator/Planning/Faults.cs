using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Kinds of faults.</summary>
internal enum FaultKind
{
    /// <summary>
    /// The process crashes after <see cref="Fault.Arg"/> more effects. Records that were not durable are lost from some
    /// point on.
    /// </summary>
    Crash,

    /// <summary>All nodes crash simultaneously.</summary>
    PowerLoss,

    /// <summary>The process pauses, and its messages queue up.</summary>
    Pause,

    /// <summary>The node neither sends nor receives.</summary>
    Isolate,

    /// <summary>The node receives, but does not send.</summary>
    Mute,

    /// <summary>The node sends, but does not receive.</summary>
    Deafen,

    /// <summary>One link is cut in both directions.</summary>
    CutLink,

    /// <summary>The node and the next one are cut off from the others.</summary>
    Corner,

    /// <summary>The nodes are split into two groups; <see cref="Fault.Arg"/> is the mask of one.</summary>
    Split,

    /// <summary>The next writes take very long.</summary>
    DiskStall,

    /// <summary>A write fails, and the node stops.</summary>
    DiskError,

    /// <summary>The monotonic clock runs at <see cref="Fault.Arg"/> per mille of true time.</summary>
    Drift,

    /// <summary>The wall clock jumps by <see cref="Fault.Arg"/> ms.</summary>
    WallJump,

    /// <summary>The process crashes and finds its journal damaged when it starts again.</summary>
    JournalDamage,

    /// <summary>
    /// The process crashes and finds its newest snapshot damaged, or all snapshots (<see cref="Fault.Arg"/> divisible
    /// by 3).
    /// </summary>
    SnapshotDamage,

    /// <summary>The node loses its disks. In a run with hosts, its host starts again with an empty directory.</summary>
    Wipe,

    /// <summary>Messages with values are dropped, others arrive, as on a path that drops large packets.</summary>
    LoseValues,

    /// <summary>The node is told that the leader's process has ended.</summary>
    FalseAlarm,

    /// <summary>The bandwidth of the next node after the leader is divided by <see cref="Fault.Arg"/>.</summary>
    SlowFollower,

    /// <summary>All nodes lose power, and the nodes in the mask <see cref="Fault.Arg"/> tear a write.</summary>
    TornWrites,

    /// <summary>Somebody takes an image of the node's journal.</summary>
    DiskCopy,

    /// <summary>The process crashes and starts again from the image of its journal.</summary>
    OldImage,

    /// <summary>A host and the next one lose their disks at the same time.</summary>
    WipeTwo,

    /// <summary>The node that comes <see cref="Fault.Arg"/> places after the leader crashes.</summary>
    CrashFollower,

    /// <summary>The node loses power.</summary>
    PowerCut,

    /// <summary>The process ends at the change of its files that has the number <see cref="Fault.Arg"/>.</summary>
    CrashAtChange,

    /// <summary>The next fsync of a value file or a snapshot fails.</summary>
    FlushError,

    /// <summary>Other work falls between reads and between flushes, and new values wait for the disk.</summary>
    SlowReads,

    /// <summary>All reads of values fail for a while.</summary>
    ReadErrors,

    /// <summary>A bit flips in each of <see cref="Fault.Arg"/> values.</summary>
    FlippedBit,

    /// <summary>A sector in each of <see cref="Fault.Arg"/> values can never be read again.</summary>
    BrokenSector,

    /// <summary>The oldest value file, history file or snapshot can never be deleted.</summary>
    UndeletableFile,

    /// <summary>The node scrubs its values.</summary>
    Scrub,

    /// <summary>A backup pins the node's state for a while.</summary>
    Backup,
}

/// <summary>One fault of a plan. Times are microseconds of virtual time.</summary>
/// <param name="At">When it begins.</param>
/// <param name="Kind">Kind of fault.</param>
/// <param name="Node">Index of the node; −1 for the leader at that moment.</param>
/// <param name="Other">Index of the second node of a link; −1 if there is none.</param>
/// <param name="For">How long it lasts.</param>
/// <param name="Arg">Depends on the kind.</param>
internal readonly record struct Fault(long At, FaultKind Kind, int Node, int Other, long For, int Arg)
{
    public override string ToString() =>
        $"{At, 9} us  {Kind, -9} "
        + $"{(Node < 0 ? "leader" : $"n{Node + 1}")}{(Other >= 0 ? $" n{Other + 1}" : "")} for {For} us arg "
        + $"{Arg}";
}

/// <summary>State of the nodes outside the core while the core must make progress at the end.</summary>
internal enum Frozen
{
    Dead,
    Mute,
    Deaf,
    Slow,
}

/// <summary>A pattern of faults, in addition to random ones.</summary>
internal enum Schedule
{
    Swizzle,
    HuntLeader,
    Comeback,
    Stutter,
}

/// <summary>Generates the faults of a plan.</summary>
internal static class Faults
{
    private const long ElectionTimeout = Plan.ElectionTimeout;

    public static List<Fault> Draw(SplitMix r, Schedule schedule, int nodes, long end)
    {
        var faults = new List<Fault>();
        switch (schedule)
        {
            case Schedule.Swizzle:
                AddSwizzleFaults(r, nodes, end, faults);
                break;
            case Schedule.HuntLeader:
                AddHuntLeaderFaults(r, end, faults);
                break;
            case Schedule.Comeback:
                AddComebackFaults(r, nodes, end, faults);
                break;
            case Schedule.Stutter:
                AddStutterFaults(r, nodes, end, faults);
                break;
        }

        var count = r.Below(schedule == Schedule.Stutter ? 2 : 9);
        for (var i = 0; i < count; i++)
        {
            faults.Add(DrawFault(r, nodes, r.Below((int)end)));
        }

        faults.Sort((a, b) => a.At.CompareTo(b.At));
        return faults;
    }

    private static Fault DrawFault(SplitMix r, int nodes, long at)
    {
        FaultKind[] kinds =
        [
            FaultKind.Crash,
            FaultKind.Crash,
            FaultKind.Crash,
            FaultKind.PowerLoss,
            FaultKind.Pause,
            FaultKind.Pause,
            FaultKind.Isolate,
            FaultKind.Isolate,
            FaultKind.Mute,
            FaultKind.Deafen,
            FaultKind.CutLink,
            FaultKind.Split,
            FaultKind.DiskStall,
            FaultKind.DiskError,
            FaultKind.Drift,
            FaultKind.WallJump,
        ];
        var kind = kinds[r.Below(kinds.Length)];
        var node = r.Below(3) == 0 ? -1 : r.Below(nodes);
        var other = kind == FaultKind.CutLink ? r.Below(nodes) : -1;
        long lasts = r.Below(4) == 0 ? r.Below(8 * (int)ElectionTimeout) : r.Below(2 * (int)ElectionTimeout);
        var arg = kind switch
        {
            FaultKind.Crash => r.Below(24),
            FaultKind.Split => 1 + r.Below((1 << nodes) - 1),
            FaultKind.Drift => 900 + r.Below(201),
            FaultKind.WallJump => r.Below(7_200_000) - 3_600_000,
            _ => 0,
        };
        return new Fault(at, kind, node, other, lasts, arg);
    }

    /// <summary>Adds faults that take nodes down in one random order and bring them back in another.</summary>
    private static void AddSwizzleFaults(SplitMix r, int nodes, long end, List<Fault> faults)
    {
        var begin = r.Below((int)end / 2);
        for (var i = 0; i < nodes; i++)
        {
            if (r.Below(4) == 0)
            {
                continue;
            }

            var at = begin + r.Below((int)ElectionTimeout * 2);
            FaultKind[] kinds =
            [
                FaultKind.Isolate,
                FaultKind.Isolate,
                FaultKind.Mute,
                FaultKind.Deafen,
                FaultKind.Pause,
                FaultKind.Crash,
            ];
            faults.Add(new Fault(at, kinds[r.Below(kinds.Length)], i, -1, r.Below((int)ElectionTimeout * 4), 0));
        }
    }

    /// <summary>Adds faults that repeatedly hit the current leader.</summary>
    private static void AddHuntLeaderFaults(SplitMix r, long end, List<Fault> faults)
    {
        FaultKind[] kinds =
        [
            FaultKind.Crash,
            FaultKind.Pause,
            FaultKind.Isolate,
            FaultKind.Mute,
            FaultKind.Deafen,
            FaultKind.DiskStall,
        ];
        var only = r.Below(2) == 0 ? kinds[r.Below(kinds.Length)] : (FaultKind?)null;
        for (long at = ElectionTimeout; at < end; at += ElectionTimeout + r.Below(2 * (int)ElectionTimeout))
        {
            faults.Add(
                new Fault(
                    at,
                    only ?? kinds[r.Below(kinds.Length)],
                    -1,
                    -1,
                    r.Below(3 * (int)ElectionTimeout),
                    r.Below(12)
                )
            );
        }
    }

    /// <summary>
    /// Pauses and isolates the leader. The other nodes, sometimes after a partition of their own, elect a new leader.
    /// The old leader then resumes, unaware that it was replaced.
    /// </summary>
    private static void AddComebackFaults(SplitMix r, int nodes, long end, List<Fault> faults)
    {
        for (long at = 3 * ElectionTimeout / 2; at < end; at += 6 * ElectionTimeout)
        {
            var away = ElectionTimeout + r.Below(3 * (int)ElectionTimeout);
            var apart = r.Below(2) == 0 ? r.Below(6 * (int)ElectionTimeout) : 0;
            faults.Add(new Fault(at, FaultKind.Pause, -1, -1, away + apart, 0));
            if (r.Below(3) > 0)
            {
                faults.Add(new Fault(at, FaultKind.Isolate, -1, -1, away + apart + r.Below(30_000) - 20_000, 0));
            }

            if (apart == 0)
            {
                continue;
            }

            for (var i = 0; i < nodes; i++)
            {
                faults.Add(new Fault(at + 1, FaultKind.Isolate, i, -1, apart, 0));
            }
        }
    }

    /// <summary>
    /// Cuts all links briefly, so that the leader steps down. The same node may be re-elected while messages from its
    /// previous ballot are in flight. The new leader is then paused and isolated.
    /// </summary>
    private static void AddStutterFaults(SplitMix r, int nodes, long end, List<Fault> faults)
    {
        for (long at = 2 * ElectionTimeout; at < end; at += 7 * ElectionTimeout)
        {
            var silence = (ElectionTimeout * 5 / 4) + r.Below((int)ElectionTimeout / 2);
            for (var i = 0; i < nodes; i++)
            {
                faults.Add(new Fault(at, FaultKind.Isolate, i, -1, silence, 0));
            }

            var again = at + silence + ElectionTimeout + r.Below((int)ElectionTimeout);
            var away = ElectionTimeout + r.Below(2 * (int)ElectionTimeout);
            faults.Add(new Fault(again, FaultKind.Pause, -1, -1, away, 0));
            faults.Add(new Fault(again, FaultKind.Isolate, -1, -1, away + r.Below(40_000) - 20_000, 0));
        }
    }

    /// <summary>
    /// Isolates the leader and a neighbour until about when the leader steps down. When the next leader starts, the old
    /// proposals lack a quorum and the neighbour's votes are still in flight.
    /// </summary>
    public static IEnumerable<Fault> DrawCornerCaseFaults(SplitMix r, long end)
    {
        for (var at = ElectionTimeout * 3 / 2; at < end; at += ElectionTimeout * 3)
        {
            yield return new Fault(
                at,
                FaultKind.Corner,
                -1,
                -1,
                ElectionTimeout + r.Below((int)ElectionTimeout / 2),
                0
            );
        }
    }

    /// <summary>Generates additional random faults for an extended run, on all nodes.</summary>
    public static IEnumerable<Fault> DrawAdditionalFaults(SplitMix r, int nodes, long from, long end)
    {
        var count = r.Below(8);
        for (var i = 0; i < count; i++)
        {
            yield return DrawFault(r, nodes, from + r.Below((int)(end - from)));
        }
    }

    /// <summary>Damages journals and snapshots, wipes disks, tears writes and puts old copies back.</summary>
    public static IEnumerable<Fault> DrawStorageFaults(SplitMix r, int nodes, long end)
    {
        for (var count = 1 + r.Below(4); count > 0; count--)
        {
            var kind = Plan.Pick(
                r,
                FaultKind.JournalDamage,
                FaultKind.SnapshotDamage,
                FaultKind.Wipe,
                FaultKind.TornWrites,
                FaultKind.OldImage
            );
            long at = r.Below((int)end);
            var node = r.Below(4) == 0 && kind != FaultKind.OldImage ? -1 : r.Below(nodes);
            if (kind == FaultKind.OldImage)
            {
                yield return new Fault(at, FaultKind.DiskCopy, node, -1, 0, 0);
                at = (at + end) / 2;
            }

            yield return new Fault(at, kind, node, -1, r.Below(2 * (int)ElectionTimeout), r.Below(1_000));
        }
    }
}
