using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Generates runs without an operator, in which disks are lost or damaged, and the hosts start again with their usual
/// flags.
/// </summary>
internal static class HealingPlans
{
    /// <summary>All seeds from here to <see cref="SlowPlans.First"/> give such runs.</summary>
    public const ulong First = 1UL << 41;

    // The lower seeds are those of the other mutants.
    private const ulong FirstMixed = 1_000_000;
    private const int ElectionTimeout = (int)Plan.ElectionTimeout;

    public static bool Includes(ulong seed) =>
        seed >= First || (seed is >= FirstMixed and < RarePlans.First && Plan.Mix(seed, 80) % 16 == 0);

    public static Plan From(Plan usual)
    {
        var r = new SplitMix(Plan.Mix(usual.Seed, 81));
        var initialMembers = Plan.Pick(r, 3, 3, 3, 3, 5, 1);
        var hosts = Math.Max(initialMembers, 3);
        var end = (25L + r.Below(15)) * ElectionTimeout;
        var faults = DrawWipes(r, hosts, end)
            .Concat(Faults.DrawStorageFaults(r, hosts, end))
            .Concat(Faults.DrawAdditionalFaults(r, hosts, 0, end));
        var isFresh = r.Below(3) == 0;
        return usual with
        {
            Voters = initialMembers,
            NonVoting = 0,
            Hosts = hosts,
            FaultsEnd = end,
            ThinkMean = 30_000,
            Faults = [.. faults.OrderBy(fault => fault.At)],
            Extras = RarePlans.CreateQuietExtras(Extras.MaxNodes) with
            {
                Alpha = Plan.Pick(r, 1, 4, 16),
                Spares = Extras.MaxNodes - initialMembers,
                SnapshotEvery = Plan.Pick(r, 0, 5, 20),
                Fresh = isFresh,
                Origin = isFresh ? 0 : Extras.DrawOrigin(r),
            },
        };
    }

    private static IEnumerable<Fault> DrawWipes(SplitMix r, int hosts, long end)
    {
        var host = r.Below(hosts);
        for (long at = r.Below(6 * ElectionTimeout); at < end; at += r.Below(14 * ElectionTimeout))
        {
            host = r.Below(4) == 0 ? host : (host + 1) % hosts;
            var kind = r.Below(16) == 0 ? FaultKind.WipeTwo : FaultKind.Wipe;
            yield return new Fault(at, kind, host, -1, r.Below(ElectionTimeout), 0);
            if (r.Below(2) == 0)
            {
                var interruption = Plan.Pick(r, FaultKind.Isolate, FaultKind.Deafen, FaultKind.Crash, FaultKind.Wipe);
                var during = at + (2 * ElectionTimeout) + r.Below(2 * ElectionTimeout);
                yield return new Fault(during, interruption, host, -1, r.Below(4 * ElectionTimeout), 0);
            }
        }
    }
}
