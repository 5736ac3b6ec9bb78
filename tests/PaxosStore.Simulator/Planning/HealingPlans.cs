using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Generates runs without an operator, in which disks are lost or damaged, and the hosts start again with their usual
/// flags.
/// </summary>
internal static class HealingPlans
{
    private const int ElectionTimeout = (int)Plan.ElectionTimeout;

    public static Plan Draw(SplitMix r)
    {
        var initialMembers = Plan.Pick(r, 3, 3, 3, 3, 5, 1);
        var hosts = Math.Max(initialMembers, 3);
        var end = (25L + r.Below(15)) * ElectionTimeout;
        var isFresh = r.Below(3) == 0;
        return UsualPlans.DrawSimple(r) with
        {
            Voters = initialMembers,
            NonVoting = 0,
            Hosts = hosts,
            FaultsEnd = end,
            ThinkMean = 30_000,
            Faults = Faults.Merge(
                DrawWipes(r, hosts, end),
                Faults.DrawStorageFaults(r, hosts, end),
                Faults.DrawRandom(r, hosts, 0, end)
            ),
            Core = [.. Enumerable.Range(0, hosts)],
            Alpha = Plan.Pick(r, 1, 4, 16),
            Spares = Plan.MaxNodes - initialMembers,
            SnapshotEvery = Plan.Pick(r, 0, 5, 20),
            Fresh = isFresh,
            Origin = isFresh ? 0 : UsualPlans.DrawOrigin(r),
        };
    }

    private static IEnumerable<Fault> DrawWipes(SplitMix r, int hosts, long end)
    {
        var host = r.Below(hosts);
        for (long at = r.Below(6 * ElectionTimeout); at < end; at += r.Below(14 * ElectionTimeout))
        {
            host = r.Below(4) == 0 ? host : (host + 1) % hosts;
            var kind = r.Below(16) == 0 ? FaultKind.WipeTwo : FaultKind.Wipe;
            yield return new Fault(kind)
            {
                At = at,
                Node = host,
                For = r.Below(ElectionTimeout),
            };
            if (r.Below(2) == 0)
            {
                var interruption = Plan.Pick(r, FaultKind.Isolate, FaultKind.Deafen, FaultKind.Crash, FaultKind.Wipe);
                var during = at + (2 * ElectionTimeout) + r.Below(2 * ElectionTimeout);
                yield return new Fault(interruption)
                {
                    At = during,
                    Node = host,
                    For = r.Below(4 * ElectionTimeout),
                };
            }
        }
    }
}
