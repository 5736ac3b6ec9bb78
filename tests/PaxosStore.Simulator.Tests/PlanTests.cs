using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator.Tests;

/// <summary>Tests how plans are drawn, stored and shrunk.</summary>
public sealed class PlanTests : IDisposable
{
    private readonly string _path = Path.GetTempFileName();

    public static TheoryData<string> Worlds => [.. World.All.Select(world => world.Name)];

    public void Dispose() => File.Delete(_path);

    [Theory]
    [InlineData(0UL)]
    [InlineData(1UL << 40)]
    [InlineData(1UL << 63)]
    public void The_mixes_hold_every_world_that_must_pass_whatever_the_size_of_the_seeds(ulong first)
    {
        World[] mixes = [World.ProtocolMix, World.WholeMix];

        var drawn = DrawWorlds(World.ProtocolMix, first, 400).Concat(DrawWorlds(World.WholeMix, first, 80));

        var expected = World.All.Except(mixes).Select(world => world.Name).Except(["neighbours", "small-disks"]);
        Assert.Equal(expected.Order(), drawn.Distinct().Order());
    }

    [Fact]
    public void A_report_names_the_world_and_the_seed_that_draw_the_plan_again()
    {
        var plan = World.ProtocolMix.Draw(12);

        var report = Runner.Report(Runner.Run(plan));

        Assert.EndsWith($"--world {plan.World} --seed 12 --trace", report, StringComparison.Ordinal);
        Assert.Equal(plan.ToString(), World.Find(plan.World!).Draw(12).ToString());
    }

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(Worlds))]
    public void A_plan_in_a_file_runs_as_its_seed_does(string world)
    {
        var plan = World.Find(world).Draw(7);

        new PlanFile(null, null, plan).Write(_path);

        Assert.Equal(Runner.Run(plan).Hash, Runner.Run(PlanFile.Read(_path).Plan).Hash);
    }

    [Fact]
    public void A_file_omits_defaults_but_not_zeros()
    {
        var plan = new Plan
        {
            ReadShare = 0,
            Options = new() { LogMemoryBytes = 0 },
            Faults = [new(FaultKind.Crash) { Node = 0 }, new(FaultKind.Drift) { At = 5, Rate = 0.2 }],
        };

        new PlanFile(null, null, plan).Write(_path);

        Assert.Equal(
            """
            {
              "Plan": {
                "Options": {
                  "LogMemoryBytes": 0
                },
                "Faults": [
                  {"Kind":"Crash","Node":0},
                  {"Kind":"Drift","At":5,"Rate":0.2}
                ],
                "ReadShare": 0
              }
            }
            """,
            File.ReadAllText(_path).TrimEnd()
        );
    }

    [Fact]
    public void A_file_with_an_unknown_setting_is_rejected()
    {
        File.WriteAllText(_path, """{"Plan": {"Votres": 5}}""");

        Assert.Contains("Votres", Assert.Throws<FormatException>(() => PlanFile.Read(_path)).Message);
    }

    [Fact]
    public void An_invalid_plan_file_is_rejected_with_its_name()
    {
        var x = Assert.Throws<FormatException>(() => PlanFile.Read("/nowhere/plan.json"));

        Assert.Contains("/nowhere/plan.json", x.Message);
    }

    // The shrinker.

    [Fact]
    public void Shrinking_keeps_the_steps_that_cause_the_failure()
    {
        var plan = CreateLongPlan();
        var first = plan.Steps![17];
        var second = plan.Steps[60];

        // Fails only if the plan has both steps and at least one fault.
        string? Fails(Plan p) =>
            p.Steps!.Contains(first) && p.Steps!.Contains(second) && p.Faults.Count > 0 ? "both" : null;
        var shrinker = new Shrinker(plan, Fails);
        var shortest = shrinker.Shrink();

        Assert.Equal([first, second], shortest.Steps!);
        Assert.Single(shortest.Faults);
        Assert.Equal(0, shortest.Drop);
    }

    [Fact]
    public void Shrinking_preserves_the_original_failure()
    {
        var plan = CreateLongPlan();

        // A different invariant fails once fewer than 20 steps remain.
        string? Fails(Plan p) => p.Steps!.Count < 20 ? "another" : "the first";

        Assert.Equal(20, new Shrinker(plan, Fails).Shrink().Steps!.Count);
    }

    [Fact]
    public void A_plan_that_does_not_fail_can_not_be_shrunk() =>
        Assert.Throws<ArgumentException>(() => new Shrinker(new Plan(), _ => null));

    [Fact]
    [Trait("Suite", "Long")]
    public void A_real_failure_shrinks_and_still_fails_when_read_from_its_file()
    {
        var mutant = Mutant.Find("progress-ahead");
        var plan = MutantPlans.Search(mutant, World.Find("store"), from: 0, count: 200)!;

        var shortest = new Shrinker(plan, p => Runner.Run(p, mutant.Defects).Invariant, maxRuns: 150).Shrink();
        new PlanFile(mutant.Name, null, shortest).Write(_path);

        Assert.InRange(shortest.Steps!.Count, 1, plan.Steps!.Count / 4);
        Assert.Equal(
            Runner.Run(plan, mutant.Defects).Invariant,
            Runner.Run(PlanFile.Read(_path).Plan, mutant.Defects).Invariant
        );
    }

    private static IEnumerable<string?> DrawWorlds(World mix, ulong first, int count) =>
        Enumerable.Range(0, count).Select(i => mix.Draw(first + (ulong)i).World);

    private static Plan CreateLongPlan() =>
        new()
        {
            Drop = 0.1,
            FaultsEnd = 1_000_000,
            Faults = [.. Enumerable.Range(1, 9).Select(i => new Fault(FaultKind.Pause) { At = i * 100_000 })],
            Steps = [.. Enumerable.Range(1, 100).Select(id => new Step(id, 0, 5_000, StepKind.Put, 0, 0, 0))],
        };
}
