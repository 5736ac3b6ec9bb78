using PaxosStore.Testing;

namespace PaxosStore.Simulator.Tests;

[Trait("Suite", "Long")]
public class SimulatorTests
{
    /// <summary>The seeds are fixed, so that the counts are. CI also runs new seeds for each commit.</summary>
    [Fact]
    public void Five_hundred_seeds_show_no_violation()
    {
        var batch = new Batch(10_000_000, 500, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
        var totals = batch.Totals();
        Assert.True(
            totals.Chosen > 5_000 && totals.Crashes > 250 && totals.Partitions > 250 && totals.Reads > 5_000,
            $"too tame a run:\n{totals}"
        );

        // A run whose faults exceed what a cluster tolerates skips the liveness check.
        Assert.InRange(totals.QuorumsLost, 0, totals.Seeds / 100);
    }

    [Fact]
    public void Faults_in_a_rare_order_show_no_violation()
    {
        var batch = new Batch(RarePlans.First, 1_000, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
    }

    [Fact]
    public void Hosts_that_lose_their_disks_heal_themselves()
    {
        var batch = new Batch(HealingPlans.First, 300, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
        var totals = batch.Totals();
        Assert.True(totals.Wiped > totals.Seeds && totals.Joined > totals.Seeds, $"too tame a run:\n{totals}");
        Assert.InRange(totals.QuorumsLost, 1, totals.Seeds / 5);
    }

    [Fact]
    public void An_old_image_serves_nothing_and_an_unfit_member_gets_no_vote()
    {
        var batch = new Batch(StoryPlans.First, 60, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
        var totals = batch.Totals();
        Assert.True(totals.Outdated > totals.Seeds / 4, $"too tame a run:\n{totals}");
    }

    [Fact]
    public void An_old_image_that_rereads_its_own_votes_casts_none() => Assert.False(Runner.Run(881_142_027).Failed);

    [Fact]
    public void Clusters_serve_and_elect_while_disks_and_links_stay_slow()
    {
        var batch = new Batch(SlowPlans.First, 60, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
        Assert.True(batch.Totals().Changes > 0, $"too tame a run:\n{batch.Totals()}");
    }

    [Fact]
    public void Disks_that_fill_slowly_keep_their_bounds_and_recover()
    {
        var batch = new Batch(DiskPlans.First, 150, 2);
        batch.Run();

        Assert.True(batch.Failures.Count == 0, batch.Failures.Count == 0 ? "" : Runner.Report(batch.Failures[0]));
        var totals = batch.Totals();
        Assert.True(
            totals.WritesWithoutFreeSpace > totals.Seeds
                && totals.SnapshotsFailed > totals.Seeds
                && totals.Installed > 0,
            $"too tame a run:\n{totals}"
        );
    }

    [Fact]
    public void Equal_seeds_give_equal_traces_in_another_process()
    {
        var seeds = Enumerable.Range(500, 40).Select(i => (ulong)i).ToArray();

        var elsewhere = Verification.InAnotherProcess(seeds).ToDictionary();

        Assert.Equal(seeds.ToDictionary(s => s, s => Runner.Run(s).Hash), elsewhere);
        Assert.Equal(seeds.Length, elsewhere.Values.Distinct().Count());
    }

    [Fact]
    public void Every_mutant_has_one_seed_and_every_seed_a_mutant() =>
        Assert.Equal(Mutant.All.Select(m => m.Name).Order(), Mutant.KnownSeeds.Keys.Order());

    [Theory]
    [MemberData(nameof(Mutants))]
    public void Every_mutant_is_caught(string name, ulong from)
    {
        var mutant = Mutant.All.Single(m => m.Name == name);
        var caught = Runner.FirstFailure(mutant.Defects, from, 200, mutant.IsFullSystem);
        Assert.True(
            caught is not null,
            $"{name} survived 200 seeds from {from} on; find another with --mutants --search {name} and write "
                + "it into Mutants.txt"
        );

        // The seed must fail because of the mutant.
        Assert.False(Runner.Run(caught.Seed, whole: mutant.IsFullSystem).Failed);
    }

    public static TheoryData<string, ulong> Mutants()
    {
        var data = new TheoryData<string, ulong>();
        foreach (var mutant in Mutant.All)
        {
            data.Add(mutant.Name, Mutant.KnownSeeds.GetValueOrDefault(mutant.Name));
        }

        return data;
    }
}
