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
