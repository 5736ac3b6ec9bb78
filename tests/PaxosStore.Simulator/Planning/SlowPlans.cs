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
    private const int ElectionTimeout = (int)Plan.ElectionTimeout;

    public static Plan Draw(SplitMix r)
    {
        var (hasSlowDisks, hasSlowLinks) = Plan.Pick(r, (true, false), (true, false), (false, true), (true, true));
        var isOneMember = r.Below(3) == 0;
        var voters = isOneMember ? 3 : Plan.Pick(r, 3, 3, 5);
        var nonVoting = isOneMember ? 0 : r.Below(2);
        return new Plan
        {
            Voters = voters,
            NonVoting = nonVoting,
            ReadShare = 0,
            CommandBytes = Plan.Pick(r, 24, 24, 120),
            Core = [.. Enumerable.Range(0, voters + nonVoting)],
            Rest = Plan.Pick(r, Enum.GetValues<Frozen>()),
            SnapshotEvery = Plan.Pick(r, 0, 0, 5),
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
