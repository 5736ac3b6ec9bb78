using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Generates runs with random faults, and the parts that other worlds share with them.</summary>
internal static class UsualPlans
{
    private const long ElectionTimeout = Plan.ElectionTimeout;

    public static Plan Draw(SplitMix r)
    {
        var plan = DrawSimple(r);
        return WithVariety(r, r.Below(4) == 0 ? WithChurn(r, plan) : plan);
    }

    /// <summary>Draws a run whose members are fixed and alike, take no snapshots, and keep their disks.</summary>
    public static Plan DrawSimple(SplitMix r)
    {
        var voters = Plan.Pick(r, 3, 3, 3, 3, 3, 3, 2, 1, 5, 5);
        var nonVoting = r.Below(8) == 0 ? 1 : 0;
        var end = 600_000 + r.Below(900_000);
        var schedule = r.Below(2) == 0 ? Schedule.None : Plan.Pick(r, Enum.GetValues<Schedule>().AsSpan(1));
        var stutter = schedule == Schedule.Stutter;
        return new Plan
        {
            Voters = voters,
            NonVoting = nonVoting,
            Clients = 2 + r.Below(4),
            FaultsEnd = end,
            Drop = Plan.Pick(r, 0, 0.01, 0.05, 0.15),
            Duplicate = stutter ? 0.3 : Plan.Pick(r, 0, 0.05, 0.15, 0.3),
            Tail = stutter ? 0.2 : Plan.Pick(r, 0, 0.01, 0.05, 0.15),
            TailMean = stutter
                ? 3 * ElectionTimeout
                : Plan.Pick(r, Plan.Heartbeat, ElectionTimeout, 3 * ElectionTimeout),
            DelayMean = Plan.Pick(r, 500, 2_000, 5_000),
            DiskMean = Plan.Pick(r, 300, 2_000, 8_000),
            ThinkMean = Plan.Pick(r, 3_000, 10_000, 30_000),
            ReadShare = Plan.Pick(r, 0.2, 0.5, 0.7),
            CommandBytes = Plan.Pick(r, 24, 24, 120),
            Options = new PaxosOptions
            {
                PipelineWindow = Plan.Pick(r, 1, 2, 4, 8, 64),
                EagerSlots = Plan.Pick(r, 1, 2, 2, 64),
                MessageBytes = Plan.Pick(r, 1 << 20, 200, 200, 400),
                MaxBatchBytes = Plan.Pick(r, 1 << 20, 60),
                QueueCommands = Plan.Pick(r, 20_000, 20_000, 2),
                QueueReads = Plan.Pick(r, 20_000, 20_000, 2),
                ReadRounds = Plan.Pick(r, 1, 2),
                LearnerWindow = Plan.Pick(r, 4096, 16, 3),
            },
            Faults = Faults.Draw(r, schedule, voters + nonVoting, end),
            Core = DrawCore(r, voters, nonVoting),
            Rest = Plan.Pick(r, Enum.GetValues<Frozen>()),
        };
    }

    /// <summary>Gives some runs snapshots, an old log, small buffers, unequal members and storage faults.</summary>
    public static Plan WithVariety(SplitMix r, Plan plan)
    {
        var nodes = Enumerable.Range(0, plan.Nodes).ToArray();
        var areUnequal = r.Below(4) == 0;
        var losesDisks = r.Below(4) == 0;
        var storageFaults = losesDisks ? Faults.DrawStorageFaults(r, plan.Nodes, plan.FaultsEnd) : [];
        return WithSmallBuffers(r, plan) with
        {
            SnapshotEvery = r.Below(plan.Churn == Churn.None ? 2 : 4) == 0 ? 0 : Plan.Pick(r, 2, 5, 10, 20, 40),
            PieceBytes = Plan.Pick(r, 16, 40, 1_000),
            Origin = DrawOrigin(r),
            DiskFactors = areUnequal ? [.. nodes.Select(_ => Plan.Pick(r, 0.3, 1, 1, 3))] : null,
            Delays = areUnequal ? [.. nodes.Select(_ => Plan.Pick(r, 0L, 0, 2_000, 5_000))] : null,
            ClockRates = areUnequal ? [.. nodes.Select(_ => (90 + r.Below(21)) / 100.0)] : null,
            Bandwidths = r.Below(8) == 0 ? [.. nodes.Select(_ => Plan.Pick(r, 50_000L, 200_000, 1_000_000))] : null,
            Faults = Faults.Merge(plan.Faults, storageFaults),
            Core = losesDisks ? null : plan.Core,
        };
    }

    /// <summary>
    /// Makes each of three buffers small in a quarter of the runs. Followers then skip slots, acceptors evict values,
    /// or nodes with a slow disk drop messages.
    /// </summary>
    public static Plan WithSmallBuffers(SplitMix r, Plan plan) =>
        plan with
        {
            Options = plan.Options with
            {
                PipelineBytes = r.Below(4) == 0 ? Plan.Pick(r, 300, 2_000, 8_000) : plan.Options.PipelineBytes,
                LogMemoryBytes = r.Below(4) == 0 ? Plan.Pick(r, 0, 1_000, 5_000) : plan.Options.LogMemoryBytes,
                BacklogBytes = r.Below(4) == 0 ? Plan.Pick(r, 500, 2_000) : plan.Options.BacklogBytes,
            },
        };

    /// <summary>Lets the faults last longer, and adds random ones for that time.</summary>
    public static Plan Prolong(SplitMix r, Plan plan)
    {
        var end = plan.FaultsEnd + 500_000 + r.Below(1_500_000);
        return plan with
        {
            FaultsEnd = end,
            Faults = Faults.Merge(plan.Faults, Faults.DrawRandom(r, plan.Nodes, plan.FaultsEnd / 2, end)),
        };
    }

    /// <summary>A quarter of the runs are old. Some of those cross a multiple of 2^31.</summary>
    public static long DrawOrigin(SplitMix r) => r.Below(4) == 0 ? ((3L + r.Below(4)) << 31) - r.Below(200) : 0;

    private static Plan WithChurn(SplitMix r, Plan plan) =>
        Prolong(
            r,
            plan with
            {
                Churn = Plan.Pick(r, Churn.Random, Churn.Grow, Churn.Shrink, Churn.Replace),
                Alpha = Plan.Pick(r, 1, 2, 4, 16, 64),
                Spares = Math.Min(Plan.MaxNodes - plan.FirstNodes, 2 + r.Below(4)),
                Pace = Plan.Pick(r, 20_000, 60_000, 150_000),
                Rivals = r.Below(3) == 0,
                Core = null,
            }
        );

    private static int[] DrawCore(SplitMix r, int voters, int nonVoting)
    {
        var core = new SortedSet<int>();
        var size = r.Below(3) == 0 ? voters : (voters / 2) + 1;
        while (core.Count < size)
        {
            core.Add(r.Below(voters));
        }

        if (nonVoting > 0 && r.Below(2) == 0)
        {
            core.Add(voters);
        }

        return [.. core];
    }
}
