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

        // Only a voter stops the founder. These votes record in the journal of b that its promotion is chosen.
        await fleet.FillAsync("a", "key", 5);
        await fleet.StopAsync("b");
        await fleet.StopAsync("a");
        fleet.Wipe("a");
        fleet.Start("a", ["a"]);
        await fleet.PutAsync("a", "k", "in the wrong store");

        fleet.Start("b", ["a", "b"]);

        Assert.Contains("does not found a new cluster", await fleet.FailureAsync("a"), StringComparison.Ordinal);
        Assert.False(fleet["b"].Failed.IsCompleted);
    }

    /// <summary>A cluster that has a leader sends neither a probe nor a prepare.</summary>
    [Fact]
    public async Task A_sole_founder_stops_when_a_working_cluster_lists_it_as_a_voter()
    {
        await using var fleet = await Fleet.FormAsync("", "a", "b", "c");
        var leader = await fleet.LeaderAsync();
        var lost = leader == "a" ? "b" : "a";
        var id = fleet[lost].Store.Status.MemberId;
        await fleet.StopAsync(lost);
        await using var single = await Fleet.FormAsync("", "s");
        await single.PutAsync("s", "k", "v");

        await fleet[leader].Admin.UpdateMemberAsync(id, single.PeerUrl("s"), fleet.End);

        Assert.Contains("does not found a new cluster", await single.FailureAsync("s"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_add_in_another_cluster_does_not_stop_a_single_member(bool nonVoting)
    {
        await using var single = await Fleet.FormAsync("", "s");
        await single.PutAsync("s", "k", "v");
        await using var other = await Fleet.FormAsync("", "a", "b");

        await other["a"].Admin.AddMemberAsync(single.PeerUrl("s"), nonVoting, other.End);

        await single.LogsAsync("s", "of another cluster");
        await other.FillAsync("a", "key", 20);
        await other.StopAsync("a");
        other.Start("a", ["a", "b"]);
        await other.PutAsync("a", "k", "after an election");
        await single.PutAsync("s", "k", "w");
        Assert.False(single["s"].Failed.IsCompleted);
    }

    private static async Task RecoverAsync(Fleet fleet, string name)
    {
        await fleet.StopAsync(name);
        await File.WriteAllTextAsync(Path.Combine(fleet.DirectoryOf(name), "recover.json"), "{}", fleet.End);
        fleet.Start(name, [name]);
        await fleet.ReadyAsync(name);
    }
}
