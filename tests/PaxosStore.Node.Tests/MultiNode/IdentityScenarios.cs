using PaxosStore.Kv.Keys;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Tests that a new cluster is never mistaken for an earlier one at the same address.</summary>
public sealed class IdentityScenarios
{
    [Fact]
    public async Task A_cluster_that_is_founded_again_has_another_incarnation()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        await fleet.PutAsync("a", "k", "v");
        var first = fleet["a"].Store.View.Cluster.Incarnation;
        await fleet.StopAsync("a");
        fleet.Wipe("a");

        fleet.Start("a", ["a"]);
        await fleet.PutAsync("a", "k", "v");

        Assert.NotEqual(first, fleet["a"].Store.View.Cluster.Incarnation);
    }

    [Fact]
    public async Task A_recovery_ends_all_leases_and_starts_another_incarnation()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        await fleet["a"].Store.ExecuteAsync(new LeaseGrantCommand(5, 600), fleet.End);
        var first = fleet["a"].Store.View.Cluster.Incarnation;

        await RecoverAsync(fleet, "a");
        await fleet.PutAsync("a", "k", "v");

        Assert.Null(fleet["a"].Store.View.Lease(5));
        Assert.NotEqual(first, fleet["a"].Store.View.Cluster.Incarnation);
    }

    /// <summary>The flags give neither the ID of a recovered cluster nor its other members.</summary>
    [Fact]
    public async Task A_recovered_member_that_lost_its_directory_waits_for_its_cluster()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        await fleet.PutAsync("a", "k", "v");
        await RecoverAsync(fleet, "a");
        await fleet.JoinAsync("b", via: "a");
        await fleet.EventuallyAsync("b votes", () =>
            fleet["b"].Store.Status is { IsNonVoting: false, LacksVote: false }
        );
        await fleet.StopAsync("a");
        fleet.Wipe("a");

        var founder = fleet.Start("a", ["a"], adjust: Fleet.ListenUntilCalled);

        await fleet.LogsAsync("a", "'b' has no leader");
        Assert.False(founder.Ready.IsCompletedSuccessfully);
        Assert.False(fleet["b"].Failed.IsCompleted);
    }

    [Fact]
    public async Task A_sole_founder_that_already_serves_stops_when_its_former_cluster_returns()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        await fleet.PutAsync("a", "k", "v");
        await RecoverAsync(fleet, "a");
        await fleet.JoinAsync("b", via: "a");
        await fleet.EventuallyAsync("b votes", () =>
            fleet["b"].Store.Status is { IsNonVoting: false, LacksVote: false }
        );
        await fleet.StopAsync("b");
        await fleet.StopAsync("a");
        fleet.Wipe("a");
        fleet.Start("a", ["a"]);
        await fleet.PutAsync("a", "k", "in the wrong store");

        fleet.Start("b", ["a", "b"]);

        Assert.Contains("does not found a new cluster", await fleet.FailureAsync("a"), StringComparison.Ordinal);
        Assert.False(fleet["b"].Failed.IsCompleted);
    }

    private static async Task RecoverAsync(Fleet fleet, string name)
    {
        await fleet.StopAsync(name);
        await File.WriteAllTextAsync(Path.Combine(fleet.DirectoryOf(name), "recover.json"), "{}", fleet.End);
        fleet.Start(name, [name]);
        await fleet.ReadyAsync(name);
    }
}
