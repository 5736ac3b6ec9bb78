using System.Text;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Everything that determines a run, generated from its seed: sizes, rates, faults. Equal seeds give equal plans. Times
/// are microseconds.
/// </summary>
internal sealed record Plan
{
    public const long Heartbeat = 20_000;
    public const long ElectionTimeout = 120_000;

    private static readonly int UsualBacklog = new PaxosOptions().BacklogBytes;

    public required ulong Seed { get; init; }
    public required int Voters { get; init; }
    public required int NonVoting { get; init; }
    public required int Clients { get; init; }
    public required long FaultsEnd { get; init; }
    public required double Drop { get; init; }
    public required double Duplicate { get; init; }
    public required double Tail { get; init; }
    public required long TailMean { get; init; }
    public required long DelayMean { get; init; }
    public required long DiskMean { get; init; }
    public required long ThinkMean { get; init; }
    public required double ReadShare { get; init; }
    public required int CommandBytes { get; init; }
    public required PaxosOptions Options { get; init; }
    public required List<Fault> Faults { get; init; }

    /// <summary>
    /// Gets the mask of the nodes that must make progress at the end: a quorum of voters, sometimes more.
    /// </summary>
    public required int Core { get; init; }

    public required Frozen Rest { get; init; }

    public required Extras Extras { get; init; }

    public Load Load { get; init; }

    public Story Story { get; init; }

    /// <summary>Gets the disk of each node in a run of <see cref="FilePlans"/>, and null in any other.</summary>
    public DiskPlan[]? FileDisks { get; init; }

    /// <summary>Gets what is slow in a run of <see cref="SlowPlans"/>, and null in any other.</summary>
    public Slowness? Slowness { get; init; }

    /// <summary>Gets the disk of each node in a run of <see cref="DiskPlans"/>, and null in any other.</summary>
    public DiskPlan[]? Disks { get; init; }

    /// <summary>Gets the number of hosts in a run of <see cref="HealingPlans"/>, and 0 in any other.</summary>
    public int Hosts { get; init; }

    /// <summary>Gets the client steps of a whole-store run, or null in a protocol-only run.</summary>
    public List<FullSystem.Step>? Steps { get; init; }

    /// <summary>Gets the number of nodes at the beginning.</summary>
    public int FirstNodes => Voters + NonVoting;

    public int Nodes => FirstNodes + Extras.Spares;

    public static Plan FromSeed(ulong seed)
    {
        if (DiskPlans.Includes(seed))
        {
            return DiskPlans.From(DrawUsual(seed));
        }

        if (StoryPlans.Includes(seed))
        {
            return StoryPlans.From(DrawUsual(seed));
        }

        if (SlowPlans.Includes(seed))
        {
            return SlowPlans.From(DrawUsual(seed));
        }

        if (HealingPlans.Includes(seed))
        {
            return HealingPlans.From(DrawUsual(seed));
        }

        return seed < RarePlans.First && LoadPlans.Includes(seed)
            ? LoadPlans.From(DrawUsual(seed))
            : DrawWithFaults(seed);
    }

    public static Plan DrawWithFaults(ulong seed)
    {
        if (seed >= RarePlans.First)
        {
            return RarePlans.FromSeed(seed);
        }

        var plan = DrawUsual(seed);
        var r = new SplitMix(Mix(seed, 7));
        var corners = r.Below(16) == 0;
        if (corners)
        {
            plan = plan with
            {
                Voters = 5,
                NonVoting = 0,
                Drop = 0.15,
                Duplicate = 0.3,
                Tail = 0.2,
                TailMean = ElectionTimeout,
                Core = 0b10111,
            };
        }

        var extras = Extras.Draw(r, plan.FirstNodes, corners);
        var usualEnd = plan.FaultsEnd;
        var end = plan.FaultsEnd + extras.Longer;
        if (extras.Longer > 0)
        {
            plan.Faults.AddRange(
                Simulator.Faults.DrawAdditionalFaults(r, plan.FirstNodes + extras.Spares, usualEnd / 2, end)
            );
        }

        if (corners)
        {
            plan = plan with { Faults = [.. Simulator.Faults.DrawCornerCaseFaults(r, end)] };
        }

        if (extras.Storage)
        {
            plan.Faults.AddRange(Simulator.Faults.DrawStorageFaults(r, plan.FirstNodes + extras.Spares, end));
        }

        if (extras.Longer > 0 || extras.Storage)
        {
            plan.Faults.Sort((a, b) => a.At.CompareTo(b.At));
        }

        return plan with
        {
            FaultsEnd = end,
            Extras = extras with { Bandwidths = BandwidthsOf(seed, plan.FirstNodes + extras.Spares) },
            Options = plan.Options with
            {
                BacklogBytes = BacklogOf(seed),
                LogMemoryBytes = LogMemoryOf(seed),
                PipelineBytes = WindowOf(seed),
            },
        };
    }

    /// <summary>Picks the bandwidths. In an eighth of the runs the links have one.</summary>
    private static long[]? BandwidthsOf(ulong seed, int nodes)
    {
        var r = new SplitMix(Mix(seed, 72));
        return r.Below(8) == 0
            ? [.. Enumerable.Range(0, nodes).Select(_ => Pick(r, 50_000L, 200_000, 1_000_000))]
            : null;
    }

    /// <summary>Picks the window. In a quarter of the runs it is small, so that followers skip slots.</summary>
    private static int WindowOf(ulong seed)
    {
        var r = new SplitMix(Mix(seed, 73));
        return r.Below(4) == 0 ? Pick(r, 300, 2_000, 8_000) : new PaxosOptions().PipelineBytes;
    }

    /// <summary>
    /// Picks the memory of the log. In a quarter of the runs it is small, so that acceptors evict values.
    /// </summary>
    private static int LogMemoryOf(ulong seed)
    {
        var r = new SplitMix(Mix(seed, 61));
        return r.Below(4) == 0 ? Pick(r, 0, 1_000, 5_000) : new PaxosOptions().LogMemoryBytes;
    }

    /// <summary>
    /// Picks the backlog limit. In a quarter of the runs it is small, so that nodes with a slow disk drop messages.
    /// </summary>
    private static int BacklogOf(ulong seed) =>
        Pick(
            new SplitMix(Mix(seed, 60)),
            UsualBacklog,
            UsualBacklog,
            UsualBacklog,
            UsualBacklog,
            UsualBacklog,
            UsualBacklog,
            2_000,
            500
        );

    /// <summary>
    /// Creates the whole-store plan for a seed. Runs are longer so that leases can expire, and snapshot pieces are
    /// larger.
    /// </summary>
    public static Plan FullSystemFromSeed(ulong seed)
    {
        if (FilePlans.Includes(seed))
        {
            return FilePlans.From(DrawUsual(seed));
        }

        var plan = DrawWithFaults(seed);
        var r = new SplitMix(Mix(seed, 40));
        var usualEnd = plan.FaultsEnd;
        var end = plan.FaultsEnd + 500_000 + r.Below(1_500_000);
        var faults = plan
            .Faults.Concat(Simulator.Faults.DrawAdditionalFaults(r, plan.Nodes, usualEnd / 2, end))
            .OrderBy(f => f.At);
        plan = plan with
        {
            FaultsEnd = end,
            Faults = [.. faults],
            Clients = 3 + r.Below(5),
            Extras = plan.Extras with { PieceBytes = Pick(r, 300, 1_000, 4_000) },
            Options = plan.Options with { MaxBatchBytes = Pick(r, 1 << 20, 1 << 20, 400, 60) },
        };
        return plan with { Steps = FullSystem.Steps.Draw(r, plan) };
    }

    private static Plan DrawUsual(ulong seed)
    {
        var r = new SplitMix(Mix(seed, 1));
        int[] sizes = [3, 3, 3, 3, 3, 3, 2, 1, 5, 5];
        var voters = sizes[r.Below(sizes.Length)];
        var nonVoting = r.Below(8) == 0 ? 1 : 0;
        var end = 600_000 + r.Below(900_000);
        var schedule = (Schedule)r.Below(8);
        var stutter = schedule == Schedule.Stutter;
        var options = new PaxosOptions
        {
            HeartbeatInterval = TimeSpan.FromMicroseconds(Heartbeat),
            ElectionTimeout = TimeSpan.FromMicroseconds(ElectionTimeout),
            PipelineWindow = Pick(r, 1, 2, 4, 8, 64),
            EagerSlots = Pick(r, 1, 2, 2, 64),
            MessageBytes = Pick(r, 1 << 20, 200, 200, 400),
            MaxBatchBytes = Pick(r, 1 << 20, 60),
            QueueCommands = Pick(r, 20_000, 20_000, 2),
            QueueReads = Pick(r, 20_000, 20_000, 2),
            ReadRounds = Pick(r, 1, 2),
            LearnerWindow = Pick(r, 4096, 16, 3),
        };
        return new Plan
        {
            Seed = seed,
            Voters = voters,
            NonVoting = nonVoting,
            Clients = 2 + r.Below(4),
            FaultsEnd = end,
            Drop = Pick(r, 0, 0.01, 0.05, 0.15),
            Duplicate = stutter ? 0.3 : Pick(r, 0, 0.05, 0.15, 0.3),
            Tail = stutter ? 0.2 : Pick(r, 0, 0.01, 0.05, 0.15),
            TailMean = stutter ? 3 * ElectionTimeout : Pick(r, Heartbeat, ElectionTimeout, 3 * ElectionTimeout),
            DelayMean = Pick(r, 500, 2_000, 5_000),
            DiskMean = Pick(r, 300, 2_000, 8_000),
            ThinkMean = Pick(r, 3_000, 10_000, 30_000),
            ReadShare = Pick(r, 0.2, 0.5, 0.7),
            CommandBytes = Pick(r, 24, 24, 120),
            Options = options,
            Faults = Simulator.Faults.Draw(r, schedule, voters + nonVoting, end),
            Core = DrawCore(r, voters, nonVoting),
            Rest = (Frozen)r.Below(4),
            Extras = null!,
        };
    }

    /// <summary>Derives the seed of an independent random stream for one purpose.</summary>
    public static ulong Mix(ulong seed, ulong purpose) =>
        new SplitMix((seed * 0x9E3779B97F4A7C15) ^ (purpose * 0xD1B54A32D192ED03)).Next();

    public override string ToString()
    {
        if (Seed >= FullSystem.QuotaRun.First)
        {
            return $"seed {Seed}: quotas";
        }

        if (Story != Story.None)
        {
            return $"seed {Seed}: {Story}, delay {DelayMean} us, disk {DiskMean} us";
        }

        var text = new StringBuilder();
        text.AppendLine(
            $"seed {Seed}: {Voters} voters, {NonVoting} nonVoting, {Clients} clients, faults until {FaultsEnd} us"
        );
        text.AppendLine(
            $"network: drop {Drop}, duplicate {Duplicate}, late {Tail} by {TailMean} us, delay {DelayMean} "
                + $"us; disk {DiskMean} us"
        );
        text.AppendLine($"work: think {ThinkMean} us, reads {ReadShare}, command {CommandBytes} B, load {Load}");
        text.AppendLine(
            $"options: window {Options.PipelineWindow} or {Options.PipelineBytes} B, "
                + $"eager {Options.EagerSlots}, message "
                + $"{Options.MessageBytes} B, batch {Options.MaxBatchBytes} B, queue {Options.QueueCommands}, reads "
                + $"{Options.QueueReads}, rounds {Options.ReadRounds}, learner {Options.LearnerWindow}, backlog "
                + $"{Options.BacklogBytes} B"
        );
        text.AppendLine(Extras.ToString());
        if (Slowness is not null)
        {
            text.AppendLine($"  {Slowness}");
        }

        foreach (var disk in Disks ?? FileDisks ?? [])
        {
            text.AppendLine($"  {disk}");
        }

        foreach (var fault in Faults)
        {
            text.AppendLine($"  {fault}");
        }

        foreach (var step in Steps ?? [])
        {
            text.AppendLine(
                $"  client {step.Client} after {step.Think} us: {step.Kind} key {step.Key} arg {step.Arg} at "
                    + $"n{step.Home + 1}, step {step.Id}"
            );
        }

        if (Hosts > 0)
        {
            text.Append($"end: all {Hosts} hosts must heal");
        }
        else if (Extras.CoreIsFound)
        {
            text.Append($"end: core found then, rest {Rest}");
        }
        else
        {
            var coreNodes = Enumerable.Range(0, Nodes).Where(i => (Core & (1 << i)) != 0).Select(i => $"n{i + 1}");
            text.Append($"end: core {string.Join(' ', coreNodes)}, rest {Rest}");
        }

        return text.ToString();
    }

    public static T Pick<T>(SplitMix r, params ReadOnlySpan<T> choices) => choices[r.Below(choices.Length)];

    private static int DrawCore(SplitMix r, int voters, int nonVoting)
    {
        var core = 0;
        var size = r.Below(3) == 0 ? voters : (voters / 2) + 1;
        while (System.Numerics.BitOperations.PopCount((uint)core) < size)
        {
            core |= 1 << r.Below(voters);
        }

        if (nonVoting > 0 && r.Below(2) == 0)
        {
            core |= 1 << voters;
        }

        return core;
    }
}
