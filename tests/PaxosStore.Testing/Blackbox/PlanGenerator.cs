namespace PaxosStore.Testing.Blackbox;

/// <summary>Generates random fault plans.</summary>
internal static class PlanGenerator
{
    private static readonly string[] SingleMemberTargets = ["leader", "leader", "follower", "n1", "n2", "n3"];
    private static readonly string[] DatabaseTargets = ["leader", "leader", "follower", "majority", "all"];
    private static readonly int[] SnapshotCounts = [50, 500, 5_000];

    private static readonly string[] AkkaKinds =
    [
        "kill",
        "restart-cluster",
        "pause",
        "isolate",
        "one-way",
        "partition",
        "reset",
    ];

    /// <summary>The kinds of faults with their relative frequencies.</summary>
    private static readonly (string Kind, int Weight)[] Weights =
    [
        ("kill", 5),
        ("restart-cluster", 7),
        ("pause", 4),
        ("isolate", 4),
        ("one-way", 3),
        ("partition", 3),
        ("delay", 2),
        ("reset", 2),
        ("bandwidth", 1),
        ("damage", 3),
        ("packet-loss", 2),
        ("disk-error", 1),
        ("disk-no-space", 1),
        ("kill-at-sync", 2),
        ("slow-disk", 2),
        ("full-disk", 1),
        ("clock", 2),
        ("members", 2),
        ("resize", 4),
        ("restore", 6),
        ("wipe", 3),
        ("rolling", 1),
        ("auth", 2),
        ("move-leader", 1),
    ];

    /// <summary>Generates a plan. The same seed always produces the same plan.</summary>
    public static RunPlan FromSeed(int seed)
    {
        var random = new Random(seed);
        var members = random.Next(4) == 0 ? 5 : 3;
        var faulty = 4 + random.NextDouble() * 8;
        var count = random.Next(1, 5);
        var drawn = Enumerable.Range(0, count).Select(_ => DrawFault(random, members, faulty)).ToArray();

        // The checkers allow one restore, and a second resize would only prolong the run.
        var faults = drawn
            .Where((f, i) => f.Kind is not ("restore" or "resize") || !drawn[..i].Any(e => e.Kind == f.Kind))
            .OrderBy(f => f.At)
            .ToArray();
        return new RunPlan
        {
            Seed = seed,
            Nodes = members,
            Flags =
            [
                "--snapshot-count",
                $"{SnapshotCounts[random.Next(SnapshotCounts.Length)]}",
                "--quota-backend-bytes=-1",
            ],
            Faulty = Math.Round(faulty, 1),
            CompactEvery = random.Next(3) == 0 ? 200 : 0,
            Faults = faults,
            AbandonsConsulSession = faulty >= 7,

            // Disk faults aim at the system calls of the file journal.
            Journal = random.Next(4) == 0 && !faults.Any(IsDiskFault) ? JournalChoice.Sqlite : JournalChoice.Files,
            IsOld = random.Next(3) == 0,
        };
    }

    /// <summary>Adapts the plan of a seed to a journal. A database gets its own faults, and none of disks.</summary>
    public static RunPlan FromSeed(int seed, JournalChoice journal)
    {
        var plan = FromSeed(seed) with { Journal = journal };
        if (journal == JournalChoice.Files)
        {
            return plan;
        }

        var random = new Random(~seed);
        string[] kinds =
            journal == JournalChoice.Sqlite
                ? ["restart-cluster"]
                : ["database-drop", "database-restart", "database-failover"];
        var added = Enumerable
            .Range(0, random.Next(1, kinds.Length + 1))
            .Select(_ => new PlannedFault(
                At: Math.Round(random.NextDouble() * plan.Faulty * 0.6, 1),
                Kind: kinds[random.Next(kinds.Length)],
                Target: journal == JournalChoice.PostgresEach ? random.GetItems(DatabaseTargets, 1)[0] : "all",
                Seconds: Math.Round(0.1 + random.NextDouble() * 3, 1)
            ));
        return plan with { Faults = [.. plan.Faults.Where(f => !IsDiskFault(f)).Concat(added).OrderBy(f => f.At)] };
    }

    /// <summary>
    /// Generates a plan of crashes, pauses and partitions for three nodes of an Akka cluster. One fault in three lasts
    /// long enough for a node to be downed.
    /// </summary>
    public static RunPlan ForAkka(int seed)
    {
        const int Nodes = 3;
        const double SecondsUntilDowned = 25;
        var random = new Random(seed);
        var count = random.Next(2, 5);
        var faults = Enumerable
            .Range(0, int.MaxValue)
            .Select(_ => DrawFault(random, Nodes, faulty: 25))
            .Where(fault => AkkaKinds.Contains(fault.Kind))
            .Take(count)
            .Select(fault => random.Next(3) == 0 ? fault with { Seconds = fault.Seconds + SecondsUntilDowned } : fault)
            .OrderBy(fault => fault.At)
            .ToArray();
        return new RunPlan
        {
            Seed = seed,
            Nodes = Nodes,
            IsAkka = true,
            Flags = ["--snapshot-count", $"{SnapshotCounts[random.Next(SnapshotCounts.Length)]}"],
            Faulty = Math.Round(faults.Max(fault => fault.At + fault.Seconds), 1),
            Faults = faults,
            Journal = random.Next(3) == 0 ? JournalChoice.Sqlite : JournalChoice.Files,
        };
    }

    private static bool IsDiskFault(PlannedFault fault) =>
        fault.Kind == "kill-at-sync" || fault.Kind.Contains("disk", StringComparison.Ordinal);

    private static PlannedFault DrawFault(Random random, int members, double faulty)
    {
        var at = Math.Round(random.NextDouble() * faulty * 0.6, 1);
        double Duration(double min, double max) => Math.Round(min + random.NextDouble() * (max - min), 1);
        string Any() => SingleMemberTargets[random.Next(SingleMemberTargets.Length)];
        string AnyOrAll() => random.Next(4) == 0 ? "all" : Any();
        return Pick(random) switch
        {
            "kill" => new(
                at,
                "kill",
                random.Next(6) switch
                {
                    0 => "all",
                    1 => "majority",
                    _ => Any(),
                },
                Duration(0.1, 5)
            ),
            "restart-cluster" => new(at, "restart-cluster", "all", Duration(0.1, 2)),
            "pause" => new(at, "pause", random.Next(6) == 0 ? "majority" : Any(), Duration(0.2, 5)),
            "isolate" => new(at, "isolate", Any(), Duration(1, 6)),
            "one-way" => new(at, "one-way", Any(), Duration(1, 6), random.Next(2)),
            "partition" => new(at, "partition", random.Next(2) == 0 ? "minority" : "majority", Duration(1, 6)),
            "delay" => new(at, "delay", random.Next(2) == 0 ? "all" : Any(), Duration(2, 6), random.Next(5, 300)),
            "reset" => new(at, "reset", random.Next(2) == 0 ? "all" : Any(), Duration(1, 4), random.Next(100, 1_000)),
            "bandwidth" => new(at, "bandwidth", Any(), Duration(2, 6), random.Next(5_000, 100_000)),
            "damage" => new(at, "damage", AnyOrAll(), Duration(2, 6), random.Next(20, 500)),
            "packet-loss" => new(at, "packet-loss", Any(), Duration(2, 6), random.Next(5, 60)),
            "disk-error" => new(at, "disk-error", Any(), Duration(0.5, 4)),
            "disk-no-space" => new(at, "disk-no-space", Any(), Duration(0.5, 4)),
            "kill-at-sync" => new(at, "kill-at-sync", Any(), Duration(0.5, 4), random.Next(1, 60)),
            "slow-disk" => new(at, "slow-disk", Any(), Duration(2, 5), random.Next(20, 800)),
            "full-disk" => new(at, "full-disk", Any(), Duration(2, 6)),
            "clock" => new(at, "clock", Any(), Duration(2, 6), (random.Next(2) == 0 ? 1 : -1) * random.Next(5, 7_200)),
            "members" => new(at, "members", Any()),
            "resize" => new(at, "resize", AnyOrAll(), Duration(0.1, 1), members - (random.Next(4) == 0 ? 1 : 2)),
            "restore" => new(
                at,
                "restore",
                AnyOrAll(),
                Duration(0.2, 3),
                random.Next(4) switch
                {
                    0 => 0,
                    1 => -1,
                    _ => random.Next(1, 40),
                }
            ),
            "wipe" => new(at, "wipe", AnyOrAll(), Duration(0.1, 2)),
            "rolling" => new(Math.Min(at, 1), "rolling", "all"),
            "auth" => new(at, "auth", "all", Duration(2, 6), random.Next(300, 1_500)),
            _ => new(at, "move-leader", "leader"),
        };
    }

    private static string Pick(Random random)
    {
        var ticket = random.Next(Weights.Sum(w => w.Weight));
        foreach (var (kind, weight) in Weights)
        {
            if (ticket < weight)
            {
                return kind;
            }

            ticket -= weight;
        }

        throw new InvalidOperationException("the weights do not add up");
    }
}
