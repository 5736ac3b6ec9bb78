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
        if (seed % 3 == 0)
        {
            return DrawLateReplies(plan with { Seed = seed }, r);
        }

        var forgets = r.Below(2) == 0;
        var voters = forgets ? 5 : 3;
        var end = 16L * ElectionTimeout;
        return plan with
        {
            Seed = seed,
            Voters = voters,
            NonVoting = 0,
            FaultsEnd = end,
            Drop = 0,
            Duplicate = 0,
            Tail = 0,
            Core = (1 << voters) - 1,
            Extras = CreateQuietExtras(voters) with { Storage = forgets },
            Faults = [.. forgets ? DrawLostPeerRecordFaults(r) : DrawStaleStampFaults(r)],
        };
    }

    /// <summary>Delays and duplicates replies, so that they arrive after the node has asked again.</summary>
    private static Plan DrawLateReplies(Plan plan, SplitMix r)
    {
        var repairs = r.Below(2) == 0;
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
            Extras = CreateQuietExtras(3) with { Storage = repairs, Relapses = repairs },
            Faults = [.. repairs ? DrawSecondRepairFaults(r) : DrawReelectionFaults(r)],
        };
    }

    /// <summary>
    /// Damages a journal twice. Before the second time, one peer falls behind, and then the other peer is silent.
    /// </summary>
    private static IEnumerable<Fault> DrawSecondRepairFaults(SplitMix r)
    {
        var second = (5L + r.Below(3)) * ElectionTimeout;
        yield return new Fault(2L * ElectionTimeout, FaultKind.JournalDamage, 0, -1, 1_000, 1);
        yield return new Fault(second - (2L * ElectionTimeout), FaultKind.Deafen, 1, -1, 2L * ElectionTimeout, 0);
        yield return new Fault(second, FaultKind.JournalDamage, 0, -1, 1_000, 1);
        yield return new Fault(second, FaultKind.Pause, 2, -1, 10L * ElectionTimeout, 0);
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
    /// Makes two founding members lose their records of peer incarnations. A third then loses its disk, while a member
    /// that still has its record is isolated.
    /// </summary>
    private static IEnumerable<Fault> DrawLostPeerRecordFaults(SplitMix r)
    {
        int[] order = [0, 1, 2, 3, 4];
        for (var i = order.Length - 1; i > 0; i--)
        {
            var j = r.Below(i + 1);
            (order[i], order[j]) = (order[j], order[i]);
        }

        yield return new Fault(ElectionTimeout, FaultKind.JournalDamage, order[0], -1, 1_000, 1);
        yield return new Fault(4L * ElectionTimeout, FaultKind.JournalDamage, order[1], -1, 1_000, 1);
        yield return new Fault(8L * ElectionTimeout, FaultKind.Isolate, order[2], -1, 6L * ElectionTimeout, 0);
        yield return new Fault(
            (8L * ElectionTimeout) + r.Below(ElectionTimeout),
            FaultKind.Wipe,
            order[3],
            -1,
            1_000,
            1
        );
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
            SnapshotPause = TimeSpan.Zero,
            Storage = false,
            Relapses = false,
            Corners = false,
            Fresh = false,
            DiskFactors = [.. Enumerable.Repeat(1.0, nodes)],
            Delays = new long[nodes],
            Rates = [.. Enumerable.Repeat(1.0, nodes)],
        };
}
