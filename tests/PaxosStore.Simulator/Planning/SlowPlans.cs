using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Slow disks and links that last while <see cref="SlowRun"/> checks progress, in microseconds.</summary>
/// <param name="Flush">The time that each flush of a slow member takes at least. It may take a quarter more.</param>
/// <param name="RoundTrip">The time that the links of a slow member add to a round trip.</param>
/// <param name="IsOneMember">Whether only one member is slow. The quorum needs it once the leader has died.</param>
/// <param name="IsFromStart">Whether the first election is slow too.</param>
/// <param name="RestartAfter">How long the leader stays down, or null if it does until its successor serves.</param>
internal sealed record Slowness(long Flush, long RoundTrip, bool IsOneMember, bool IsFromStart, long? RestartAfter);

/// <summary>Generates runs in which a flush or a round trip takes up to several election timeouts.</summary>
internal static class SlowPlans
{
    /// <summary>All seeds from here on give such runs.</summary>
    public const ulong First = 1UL << 42;

    // The lower seeds are those of the other mutants.
    private const ulong FirstMixed = 1_000_000;
    private const int ElectionTimeout = (int)Plan.ElectionTimeout;

    public static bool Includes(ulong seed) =>
        seed >= First || (seed is >= FirstMixed and < RarePlans.First && Plan.Mix(seed, 90) % 32 == 0);

    public static Plan From(Plan usual)
    {
        var r = new SplitMix(Plan.Mix(usual.Seed, 91));
        var (hasSlowDisks, hasSlowLinks) = Plan.Pick(r, (true, false), (true, false), (false, true), (true, true));
        var isOneMember = r.Below(3) == 0;
        var voters = isOneMember ? 3 : Plan.Pick(r, 3, 3, 5);
        var nonVoting = isOneMember ? 0 : r.Below(2);
        return usual with
        {
            Voters = voters,
            NonVoting = nonVoting,
            Clients = 1,
            FaultsEnd = 0,
            Faults = [],
            Drop = 0,
            Duplicate = 0,
            Tail = 0,
            DelayMean = 500,
            DiskMean = 300,
            ThinkMean = 10_000,
            ReadShare = 0,
            Core = (1 << (voters + nonVoting)) - 1,
            Options = new PaxosOptions
            {
                HeartbeatInterval = usual.Options.HeartbeatInterval,
                ElectionTimeout = usual.Options.ElectionTimeout,
            },
            Extras = RarePlans.CreateQuietExtras(voters + nonVoting) with { SnapshotEvery = Plan.Pick(r, 0, 0, 5) },
            Slowness = new Slowness(
                Flush: hasSlowDisks ? ElectionTimeout + r.Below(4 * ElectionTimeout) : 0,
                RoundTrip: hasSlowLinks ? (ElectionTimeout / 4) + r.Below(4 * ElectionTimeout) : 0,
                isOneMember,
                IsFromStart: !isOneMember && r.Below(4) == 0,
                RestartAfter: r.Below(2) == 0 ? null : r.Below(4 * ElectionTimeout)
            ),
        };
    }
}
