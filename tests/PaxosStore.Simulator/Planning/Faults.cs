using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>A pattern of faults, in addition to random ones.</summary>
internal enum Schedule
{
    None,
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

        return Merge(faults);
    }

    /// <summary>Returns faults in the order of their times.</summary>
    public static List<Fault> Merge(params IEnumerable<Fault>[] lists) =>
        [.. lists.SelectMany(faults => faults).OrderBy(fault => fault.At)];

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
            FaultKind.CutOneWay,
            FaultKind.Split,
            FaultKind.DiskStall,
            FaultKind.DiskError,
            FaultKind.Drift,
            FaultKind.WallJump,
        ];
        var fault = new Fault(Plan.Pick(r, kinds))
        {
            At = at,
            Node = r.Below(3) == 0 ? null : r.Below(nodes),
            For = r.Below(Plan.Pick(r, 2, 2, 2, 8) * (int)ElectionTimeout),
        };
        return fault.Kind switch
        {
            FaultKind.Crash => fault with { Effects = r.Below(24) },
            FaultKind.CutLink or FaultKind.CutOneWay => fault with { Peer = r.Below(nodes) },
            FaultKind.Split => fault with { Group = GetNodes(mask: 1 + r.Below((1 << nodes) - 1)) },
            FaultKind.Drift => fault with { Rate = (900 + r.Below(201)) / 1000.0 },
            FaultKind.WallJump => fault with { JumpMs = r.Below(7_200_000) - 3_600_000 },
            _ => fault,
        };
    }

    private static int[] GetNodes(int mask) =>
        [.. Enumerable.Range(0, Plan.MaxNodes).Where(node => (mask & (1 << node)) != 0)];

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
            faults.Add(
                new Fault(Plan.Pick(r, kinds))
                {
                    At = at,
                    Node = i,
                    For = r.Below((int)ElectionTimeout * 4),
                }
            );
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
            var kind = only ?? Plan.Pick(r, kinds);
            var effects = kind == FaultKind.Crash ? r.Below(12) : 0;
            faults.Add(
                new Fault(kind)
                {
                    At = at,
                    For = r.Below(3 * (int)ElectionTimeout),
                    Effects = effects,
                }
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
            faults.Add(new Fault(FaultKind.Pause) { At = at, For = away + apart });
            if (r.Below(3) > 0)
            {
                faults.Add(new Fault(FaultKind.Isolate) { At = at, For = away + apart + r.Below(30_000) - 20_000 });
            }

            if (apart == 0)
            {
                continue;
            }

            for (var i = 0; i < nodes; i++)
            {
                faults.Add(
                    new Fault(FaultKind.Isolate)
                    {
                        At = at + 1,
                        Node = i,
                        For = apart,
                    }
                );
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
                faults.Add(
                    new Fault(FaultKind.Isolate)
                    {
                        At = at,
                        Node = i,
                        For = silence,
                    }
                );
            }

            var again = at + silence + ElectionTimeout + r.Below((int)ElectionTimeout);
            var away = ElectionTimeout + r.Below(2 * (int)ElectionTimeout);
            faults.Add(new Fault(FaultKind.Pause) { At = again, For = away });
            faults.Add(new Fault(FaultKind.Isolate) { At = again, For = away + r.Below(40_000) - 20_000 });
        }
    }

    /// <summary>Generates up to seven random faults between two times.</summary>
    public static IEnumerable<Fault> DrawRandom(SplitMix r, int nodes, long from, long end)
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
            int? node = r.Below(4) == 0 && kind != FaultKind.OldImage ? null : r.Below(nodes);
            if (kind == FaultKind.OldImage)
            {
                yield return new Fault(FaultKind.DiskCopy) { At = at, Node = node };
                at = (at + end) / 2;
            }

            yield return new Fault(kind)
            {
                At = at,
                Node = node,
                For = r.Below(2 * (int)ElectionTimeout),
                Group = kind == FaultKind.TornWrites ? GetNodes(mask: r.Below(1 << nodes)) : null,
                AllSnapshots = kind == FaultKind.SnapshotDamage && r.Below(3) == 0,
            };
        }
    }
}
