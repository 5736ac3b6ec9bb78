namespace PaxosStore.Simulator.Tests;

/// <summary>Does for the worlds of the whole store what <see cref="SimulatorTests"/> does for the others.</summary>
[Trait("Suite", "Long")]
public class WholeStoreTests
{
    [Fact]
    public void Clients_of_the_store_see_no_violation()
    {
        var totals = Runs.Pass("store", 40);

        Assert.True(
            totals.Writes > 3_000 && totals.Reads > 700 && totals.WatchEvents > 600 && totals.Installed > 7,
            $"too tame a run:\n{totals}"
        );
    }

    [Fact]
    public void Members_with_files_repair_their_values_and_free_their_disks()
    {
        var totals = Runs.Pass("files", 45);

        Assert.True(
            totals is { Repairs: > 5, FailedReads: > 5, FailedDeletes: > 5, SlowCalls: > 5, BackPressure: > 0 },
            $"too tame a run:\n{totals}"
        );
    }

    /// <summary>Such a member can't always recover without more space; see the simulator's README.</summary>
    [Fact]
    public void Members_with_too_small_disks_lose_nothing_and_most_recover()
    {
        string[] checksOfRecovery = ["cleanup stops working", "member does not recover", "healed members diverge"];
        var batch = new Batch(World.Find("small-disks"), from: 0, count: 15, jobs: 2, survey: true);

        batch.Run();

        Assert.All(batch.Failures, f =>
            Assert.True(checksOfRecovery.Contains(f.Invariant), $"{f.Options}: {f.Detail}")
        );
        Assert.InRange(batch.Failures.Count, 0, 3);
        Assert.True(batch.Totals().WritesWithoutFreeSpace > 0, $"too tame a run:\n{batch.Totals()}");
    }

    [Fact]
    public void The_usage_of_every_prefix_always_equals_a_recount()
    {
        var totals = Runs.Pass("quotas", 20);

        Assert.True(
            totals is { Refused: > 100, Installed: > 50, Reverts: > 20, Restores: > 20 },
            $"too tame a run:\n{totals}"
        );
    }

    [Fact]
    public void A_hostile_application_stops_no_write_within_a_quota()
    {
        var totals = Runs.Pass("neighbours", 2);

        Assert.True(totals is { Refused: > 100, WritesWithoutFreeSpace: > 50 }, $"too tame a run:\n{totals}");
    }

    [Fact]
    public void Equal_seeds_give_equal_traces_in_another_process() => Runs.RepeatElsewhere(World.WholeMix, 10);
}
