using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Generates fault sequences that are unlikely to occur at random.</summary>
internal static class RarePlans
{
    private const int ElectionTimeout = (int)Plan.ElectionTimeout;

    /// <summary>
    /// Isolates each leader of five voters together with a neighbour, until about when the leader steps down. When the
    /// next leader starts, the old proposals lack a quorum and the neighbour's votes are still in flight. One voter has
    /// a fast clock.
    /// </summary>
    public static Plan DrawCorners(SplitMix r)
    {
        var plan = UsualPlans.DrawSimple(r);
        plan = plan with
        {
            Voters = 5,
            NonVoting = 0,
            Drop = 0.15,
            Duplicate = 0.3,
            Tail = 0.2,
            TailMean = ElectionTimeout,
            Core = [0, 1, 2, 4],
            Faults = [.. DrawCornerFaults(r, plan.FaultsEnd)],
        };
        return UsualPlans.WithVariety(r, plan) with { ClockRates = [1.1, 0.9, 0.9, 0.9, 0.9] };
    }

    /// <summary>
    /// Keeps a minority of the voters down while the operator changes the members. The run ends soon after they return,
    /// so the final outage meets them before they have caught up.
    /// </summary>
    public static Plan DrawLaggards(SplitMix r)
    {
        var churn = Plan.Pick(r, Churn.Shrink, Churn.Replace);
        var voters = churn == Churn.Shrink ? 5 : 3;
        var downFor = (3L + r.Below(6)) * ElectionTimeout;
        var laggards = Enumerable.Range(r.Below(voters), voters / 2);
        return DrawBase(r) with
        {
            Voters = voters,
            NonVoting = 0,
            FaultsEnd = downFor + r.Below(4 * ElectionTimeout),
            Drop = 0,
            Tail = 0,
            ThinkMean = Plan.Pick(r, 3_000, 300_000),
            Churn = churn,
            Alpha = Plan.Pick(r, 1, 4),
            Spares = Plan.MaxNodes - voters,
            SnapshotEvery = Plan.Pick(r, 0, 10),
            PieceBytes = 4,
            Origin = UsualPlans.DrawOrigin(r),
            Core = null,
            Faults = [.. laggards.Select(node => new Fault(FaultKind.Crash) { Node = node % voters, For = downFor })],
        };
    }

    public static Plan DrawStaleStamps(SplitMix r)
    {
        return DrawBase(r) with
        {
            Voters = 3,
            NonVoting = 0,
            FaultsEnd = 16L * ElectionTimeout,
            Drop = 0,
            Duplicate = 0,
            Tail = 0,
            Core = [0, 1, 2],
            Faults = [.. DrawStaleStampFaults(r)],
        };
    }

    /// <summary>Delays and duplicates replies, so that they arrive after the node has asked again.</summary>
    public static Plan DrawLateReplies(SplitMix r)
    {
        return DrawBase(r) with
        {
            Voters = 3,
            NonVoting = 0,
            FaultsEnd = 20L * ElectionTimeout,
            Drop = 0,
            Duplicate = 0.5,
            Tail = 0.2,
            TailMean = 6 * ElectionTimeout,
            Clients = 4,
            ReadShare = 0.7,
            Core = [0, 1, 2],
            Faults = [.. DrawReelectionFaults(r)],
        };
    }

    /// <summary>
    /// Restarts a leader, which may be elected again while confirmations of its old ballot are in transit. The leader
    /// is then isolated, and its slow clock lets it lead until after another has replaced it.
    /// </summary>
    private static IEnumerable<Fault> DrawReelectionFaults(SplitMix r)
    {
        var restart = 8L * ElectionTimeout;
        var isolated = restart + ((3L + r.Below(3)) * ElectionTimeout);
        yield return new Fault(FaultKind.PowerLoss)
        {
            At = restart,
            Node = 0,
            For = 1_000,
        };
        yield return new Fault(FaultKind.Drift) { At = isolated, Rate = 0.2 };
        yield return new Fault(FaultKind.Isolate) { At = isolated, For = 5L * ElectionTimeout };
        for (var node = 0; node < 3; node++)
        {
            yield return new Fault(FaultKind.Drift)
            {
                At = isolated + (5L * ElectionTimeout),
                Node = node,
                Rate = 1,
            };
        }
    }

    /// <summary>
    /// Pauses a leader with pending commands. Its successor is elected, but all values that it proposes are dropped.
    /// The old leader resumes and votes for its own proposal. The successor is then paused, and the next leader adopts
    /// that vote.
    /// </summary>
    private static IEnumerable<Fault> DrawStaleStampFaults(SplitMix r)
    {
        var asleep = 2L * ElectionTimeout;
        var awake = asleep + ((6 + r.Below(3)) * (long)ElectionTimeout);
        yield return new Fault(FaultKind.Pause) { At = asleep, For = awake - asleep };
        yield return new Fault(FaultKind.Isolate) { At = asleep + r.Below(ElectionTimeout / 4), For = awake - asleep };
        yield return new Fault(FaultKind.LoseValues)
        {
            At = asleep + r.Below(ElectionTimeout),
            Node = 0,
            For = awake - asleep + r.Below(ElectionTimeout),
        };
        yield return new Fault(FaultKind.Pause) { At = awake + r.Below(ElectionTimeout), For = 4L * ElectionTimeout };
    }

    private static IEnumerable<Fault> DrawCornerFaults(SplitMix r, long end)
    {
        for (var at = ElectionTimeout * 3 / 2; at < end; at += ElectionTimeout * 3)
        {
            yield return new Fault(FaultKind.Corner) { At = at, For = ElectionTimeout + r.Below(ElectionTimeout / 2) };
        }
    }

    private static Plan DrawBase(SplitMix r) => UsualPlans.WithSmallBuffers(r, UsualPlans.DrawSimple(r));
}
