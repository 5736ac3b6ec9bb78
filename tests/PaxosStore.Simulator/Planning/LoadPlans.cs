using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>What happens in a run whose clients keep the links full; see <see cref="LoadChecker"/>.</summary>
internal enum Load
{
    /// <summary>An ordinary run.</summary>
    None,

    /// <summary>Nothing fails, but one member is told again and again that the leader's process has ended.</summary>
    Steady,

    /// <summary>The links of one follower become very slow.</summary>
    SlowFollower,

    /// <summary>The leader dies while the followers hold a window of votes that are not chosen.</summary>
    LeaderDies,

    /// <summary>The leader's disk stops for the rest of the run.</summary>
    LeaderStalls,

    /// <summary>A follower returns and needs a snapshot just as the other one dies.</summary>
    CatchUp,

    /// <summary>A follower's links become thin, and stall again and again. Its peers' disks may be slow.</summary>
    StallingFollower,
}

/// <summary>Generates runs with large values on lossless links, where a transfer may outlast any timeout.</summary>
internal static class LoadPlans
{
    public const int ValueBytes = 4_000;

    /// <summary>The time of the fault, long after the first election.</summary>
    public const long FaultAt = 6 * ElectionTimeout;

    private const long ElectionTimeout = Plan.ElectionTimeout;

    public static Plan Draw(SplitMix r)
    {
        var load = (Load)(1 + r.Below(6));
        var voters = load == Load.CatchUp ? 3 : Plan.Pick(r, 3, 3, 5);
        var transferTime = load is Load.Steady or Load.LeaderDies
            ? ElectionTimeout * Plan.Pick(r, 1, 4, 12) / 4
            : ElectionTimeout / (load == Load.CatchUp ? 40 : 20);
        var end = FaultAt + (20 * ElectionTimeout) + (30 * transferTime);
        var bandwidth = ValueBytes * 1_000_000L / transferTime;
        return UsualPlans.DrawSimple(r) with
        {
            Voters = voters,
            NonVoting = 0,
            Clients = 6,
            FaultsEnd = end,
            Drop = 0,
            Duplicate = 0,
            Tail = 0,
            DelayMean = load == Load.CatchUp ? 500 : Plan.Pick(r, 500, 2_000),
            DiskMean = load == Load.CatchUp ? 300 : Plan.Pick(r, 300, 2_000),
            ReadShare = 0.2,
            CommandBytes = ValueBytes,
            Core = [.. Enumerable.Range(0, voters)],
            Load = load,
            Options = new PaxosOptions
            {
                BatchBytes = ValueBytes / 4,
                MaxBatchBytes = ValueBytes,
                MessageBytes = ValueBytes,
                PipelineBytes = 4 * ValueBytes,
                LogMemoryBytes = 8 * ValueBytes,
            },
            Bandwidths = [.. Enumerable.Repeat(bandwidth, voters)],
            SnapshotEvery = load switch
            {
                Load.CatchUp => 30,
                Load.StallingFollower => Plan.Pick(r, 0, 100),
                _ => 0,
            },
            ServeDelay = load == Load.StallingFollower ? Plan.Pick(r, 0, 2 * ElectionTimeout) : 0,
            SnapshotPadding = 60 * ValueBytes,
            PieceBytes = ValueBytes,
            Faults = [.. DrawFaults(r, load, voters, transferTime, end)],
        };
    }

    private static IEnumerable<Fault> DrawFaults(SplitMix r, Load load, int voters, long transferTime, long end)
    {
        switch (load)
        {
            case Load.Steady:
                var misled = r.Below(voters);
                for (var at = FaultAt; at < end; at += r.Below(4 * (int)ElectionTimeout))
                {
                    yield return new Fault(FaultKind.FalseAlarm) { At = at, Node = misled };
                }

                break;
            case Load.SlowFollower:
                yield return new Fault(FaultKind.SlowFollower) { At = FaultAt, Divisor = Plan.Pick(r, 5, 40) };
                break;
            case Load.StallingFollower:
                yield return new Fault(FaultKind.SlowFollower) { At = FaultAt, Divisor = Plan.Pick(r, 5, 40) };
                for (var at = FaultAt + ElectionTimeout; at < end; at += 7 * ElectionTimeout)
                {
                    var duration = ElectionTimeout + r.Below(4 * (int)ElectionTimeout);
                    yield return new Fault(FaultKind.StallFollower) { At = at, For = duration };
                }

                break;
            case Load.LeaderDies:
                var stall = 6 * transferTime;
                for (var node = 0; node < voters; node++)
                {
                    yield return new Fault(FaultKind.DiskStall)
                    {
                        At = FaultAt,
                        Node = node,
                        For = stall,
                    };
                }

                yield return new Fault(FaultKind.Crash) { At = FaultAt + stall - 1, For = end };
                break;
            case Load.CatchUp:
                var downFor = 6 * ElectionTimeout;
                yield return new Fault(FaultKind.CrashFollower)
                {
                    At = FaultAt,
                    For = downFor,
                    Places = 1,
                };
                yield return new Fault(FaultKind.CrashFollower)
                {
                    At = FaultAt + downFor + Plan.Heartbeat,
                    For = end,
                    Places = 2,
                };
                break;
            case Load.LeaderStalls:
                yield return new Fault(FaultKind.DiskStall) { At = FaultAt, For = end - FaultAt };
                break;
        }
    }
}
