namespace PaxosStore.Simulator.Tests;

[Trait("Suite", "Long")]
public class WholeStoreTests
{
    /// <summary>The seeds are fixed, so that the counts are. CI also runs new seeds for each commit.</summary>
    [Fact]
    public void Forty_seeds_show_no_violation()
    {
        var batch = new Batch(20_000_000, 40, 2, whole: true);
        batch.Run();

        Assert.True(
            batch.Failures.Count == 0,
            batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0], whole: true)
        );
        var totals = batch.Totals();
        Assert.True(
            totals.Writes > 4_000 && totals.Reads > 900 && totals.WatchEvents > 800 && totals.Installed > 10,
            $"too tame a run:\n{totals}"
        );
    }

    [Fact]
    public void Members_with_files_repair_their_values_and_free_their_disks()
    {
        var batch = new Batch(FilePlans.First, 60, 2, whole: true);
        batch.Run();

        Assert.True(
            batch.Failures.Count == 0,
            batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0], whole: true)
        );
        var totals = batch.Totals();
        Assert.True(
            totals is { Repairs: > 5, FailedReads: > 5, FailedDeletes: > 5, SlowCalls: > 5, BackPressure: > 0 },
            $"too tame a run:\n{totals}"
        );
    }

    [Fact]
    public void The_usage_of_every_prefix_always_equals_a_recount()
    {
        var batch = new Batch(FullSystem.QuotaRun.First, 20, 2, whole: true);
        batch.Run();

        Assert.Empty(batch.Failures.Select(failure => $"seed {failure.Seed}: {failure.Detail}"));
        var totals = batch.Totals();
        Assert.True(
            totals is { Refused: > 100, Installed: > 50, Reverts: > 20, Restores: > 20 },
            $"too tame a run:\n{totals}"
        );
    }

    [Fact]
    public void Equal_seeds_give_equal_traces_in_another_process()
    {
        var seeds = Enumerable.Range(0, 10).Select(i => (i % 2 == 0 ? 700 : FilePlans.First) + (ulong)i).ToArray();

        var elsewhere = Verification.InAnotherProcess(seeds, whole: true).ToDictionary();

        Assert.Equal(seeds.ToDictionary(s => s, s => Runner.Run(s, whole: true).Hash), elsewhere);
        Assert.Equal(seeds.Length, elsewhere.Values.Distinct().Count());
    }

    [Fact]
    public void A_plan_in_a_file_runs_as_its_seed_does()
    {
        var path = Path.GetTempFileName();
        try
        {
            new PlanFile(Plan.FullSystemFromSeed(7), null, null).Write(path);

            Assert.Equal(Runner.Run(7, whole: true).Hash, Runner.Run(PlanFile.Read(path).Plan).Hash);

            new PlanFile(Plan.FullSystemFromSeed(FilePlans.First), null, null).Write(path);
            Assert.Equal(Runner.Run(FilePlans.First, whole: true).Hash, Runner.Run(PlanFile.Read(path).Plan).Hash);

            new PlanFile(Plan.FromSeed(7), null, null).Write(path);
            Assert.Equal(Runner.Run(7).Hash, Runner.Run(PlanFile.Read(path).Plan).Hash);
        }
        finally
        {
            File.Delete(path);
        }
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
        var plan = Plan.FullSystemFromSeed(3);
        var first = plan.Steps![17];
        var second = plan.Steps[60];

        // Fails only if the plan has both steps and at least one fault.
        string? Fails(Plan p) =>
            p.Steps!.Contains(first) && p.Steps.Contains(second) && p.Faults.Count > 0 ? "both" : null;
        var shrinker = new Shrinker(plan, Fails);
        var shortest = shrinker.Shrink();

        Assert.Equal([first, second], shortest.Steps!);
        Assert.Single(shortest.Faults);
        Assert.Equal(0, shortest.Drop);
    }

    [Fact]
    public void Shrinking_preserves_the_original_failure()
    {
        var plan = Plan.FullSystemFromSeed(3);

        // A different invariant fails once fewer than 20 steps remain.
        string? Fails(Plan p) => p.Steps!.Count < 20 ? "another" : "the first";

        Assert.Equal(20, new Shrinker(plan, Fails).Shrink().Steps!.Count);
    }

    [Fact]
    public void A_plan_that_does_not_fail_can_not_be_shrunk() =>
        Assert.Throws<ArgumentException>(() => new Shrinker(Plan.FromSeed(1), _ => null));

    [Fact]
    public void A_real_failure_shrinks_and_still_fails_when_read_from_its_file()
    {
        var mutant = Mutant.All.Single(m => m.Name == "progress-ahead");
        var caught = Runner.FirstFailure(
            mutant.Defects,
            Mutant.KnownSeeds.GetValueOrDefault(mutant.Name),
            200,
            whole: true
        );
        var plan = Plan.FullSystemFromSeed(caught!.Seed);
        var shortest = new Shrinker(plan, p => Runner.Run(p, mutant.Defects).Invariant, maxRuns: 150).Shrink();
        var path = Path.GetTempFileName();
        try
        {
            new PlanFile(shortest, mutant.Name, null).Write(path);

            Assert.True(
                shortest.Steps!.Count < plan.Steps!.Count / 4,
                $"{shortest.Steps.Count} of {plan.Steps.Count} steps are left"
            );
            Assert.Equal(
                Runner.Run(plan, mutant.Defects).Invariant,
                Runner.Run(PlanFile.Read(path).Plan, mutant.Defects).Invariant
            );
        }
        finally
        {
            File.Delete(path);
        }
    }
}
