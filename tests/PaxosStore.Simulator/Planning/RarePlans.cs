using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Generates fault sequences that are unlikely to occur at random. Seeds from <see cref="First"/> upwards use them.
/// </summary>
internal static class RarePlans
{
    public const ulong First = 1UL << 40;

    private const int ElectionTimeout = (int)Plan.ElectionTimeout;

    public static Plan FromSeed(ulong seed)
    {
        var plan = Plan.DrawWithFaults(seed % First);
        var r = new SplitMix(Plan.Mix(seed, 8));
        return (seed % 3) switch
        {
            0 => DrawLateReplies(plan with { Seed = seed }, r),
            1 => DrawChangeWithLaggards(plan with { Seed = seed }, r),
            _ => DrawStaleStamps(plan with { Seed = seed }, r),
        };
    }

    /// <summary>
    /// Keeps a minority of the voters down while the operator changes the members. The run ends soon after they return,
    /// so the final outage meets them before they have caught up.
    /// </summary>
    private static Plan DrawChangeWithLaggards(Plan plan, SplitMix r)
    {
        var churn = Plan.Pick(r, Churn.Shrink, Churn.Replace);
        var voters = churn == Churn.Shrink ? 5 : 3;
        var downFor = (3L + r.Below(6)) * ElectionTimeout;
        var laggards = Enumerable.Range(r.Below(voters), voters / 2);
        return plan with
        {
            Voters = voters,
            NonVoting = 0,
            FaultsEnd = downFor + r.Below(4 * ElectionTimeout),
            Drop = 0,
            Tail = 0,
            ThinkMean = Plan.Pick(r, 3_000, 300_000),
            Extras = CreateQuietExtras(Extras.MaxNodes) with
            {
                Churn = churn,
                Alpha = Plan.Pick(r, 1, 4),
                Spares = Extras.MaxNodes - voters,
                SnapshotEvery = Plan.Pick(r, 0, 10),
                PieceBytes = 4,
                Origin = Extras.DrawOrigin(r),
            },
            Faults = [.. laggards.Select(node => new Fault(0, FaultKind.Crash, node % voters, -1, downFor, 0))],
        };
    }

    private static Plan DrawStaleStamps(Plan plan, SplitMix r)
    {
        return plan with
        {
            Voters = 3,
            NonVoting = 0,
            FaultsEnd = 16L * ElectionTimeout,
            Drop = 0,
            Duplicate = 0,
            Tail = 0,
            Core = 0b111,
            Extras = CreateQuietExtras(3),
            Faults = [.. DrawStaleStampFaults(r)],
        };
    }

    /// <summary>Delays and duplicates replies, so that they arrive after the node has asked again.</summary>
    private static Plan DrawLateReplies(Plan plan, SplitMix r)
    {
        return plan with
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
            Core = 0b111,
            Extras = CreateQuietExtras(3),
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
        yield return new Fault(restart, FaultKind.PowerLoss, 0, -1, 1_000, 0);
        yield return new Fault(isolated, FaultKind.Drift, -1, -1, 0, 200);
        yield return new Fault(isolated, FaultKind.Isolate, -1, -1, 5L * ElectionTimeout, 0);
        for (var node = 0; node < 3; node++)
        {
            yield return new Fault(isolated + (5L * ElectionTimeout), FaultKind.Drift, node, -1, 0, 1_000);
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
        yield return new Fault(asleep, FaultKind.Pause, -1, -1, awake - asleep, 0);
        yield return new Fault(asleep + r.Below(ElectionTimeout / 4), FaultKind.Isolate, -1, -1, awake - asleep, 0);
        yield return new Fault(
            asleep + r.Below(ElectionTimeout),
            FaultKind.LoseValues,
            0,
            -1,
            awake - asleep + r.Below(ElectionTimeout),
            0
        );
        yield return new Fault(awake + r.Below(ElectionTimeout), FaultKind.Pause, -1, -1, 4L * ElectionTimeout, 0);
    }

    public static Extras CreateQuietExtras(int nodes) =>
        new()
        {
            Churn = Churn.None,
            Alpha = Configuration.DefaultAlpha,
            Spares = 0,
            Longer = 0,
            Pace = Plan.Heartbeat,
            Rivals = false,
            SnapshotEvery = 0,
            PieceBytes = 1_000,
            Storage = false,
            Corners = false,
            DiskFactors = [.. Enumerable.Repeat(1.0, nodes)],
            Delays = new long[nodes],
            Rates = [.. Enumerable.Repeat(1.0, nodes)],
        };
}
