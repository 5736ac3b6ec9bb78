using PaxosStore.Node.Tests.Startup;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Members lose their directories or addresses, and return without a command.</summary>
[Trait("Suite", "Long")]
public sealed class HealingScenarios
{
    private static readonly string[] Three = ["a", "b", "c"];

    [Fact]
    public async Task A_member_that_lost_its_directory_replaces_itself_unless_that_is_switched_off()
    {
        await using var fleet = await Fleet.FormAsync("snapshot-count = 40", Three);
        await fleet.FillUntilTruncatedAsync("a");
        var old = await WipeAsync(fleet, "c");
        fleet.Start("c", Three, adjust: settings => settings with { AutoJoin = false });
        Assert.Contains("paxosctl member replace c", await fleet.FailureAsync("c"), StringComparison.Ordinal);
        await fleet.StopAsync("c");
        Assert.Contains(fleet["a"].Store.Status.Members, member => member.Id == old);

        fleet.Start("c", Three);

        await VotesAsync(fleet, "c", voters: 3);
        Assert.NotEqual(old, fleet["c"].Store.Status.MemberId);
        await fleet.StopAsync("a");
        await fleet.PutAsync("c", "after", "1");
        Assert.Equal("0", fleet.Local("c", "k0"));
    }

    [Fact]
    public async Task Two_members_that_lost_their_directories_wait_and_write_nothing()
    {
        await using var fleet = await Fleet.FormAsync("", Three);
        await fleet.PutAsync("a", "k", "v");
        await WipeAsync(fleet, "b");
        await WipeAsync(fleet, "c");

        foreach (var name in Three[1..])
        {
            fleet.Start(name, Three);
        }

        foreach (var name in Three[1..])
        {
            await fleet.LogsAsync(name, "run 'paxosctl recover' on a survivor");
            Assert.False(PaxosNode.HasMember(fleet.DirectoryOf(name)));
        }

        Assert.Equal("v", fleet.Local("a", "k"));
    }

    [Fact]
    public async Task Neither_a_twin_nor_a_copy_displaces_a_running_member()
    {
        await using var fleet = await Fleet.FormAsync("", Three);
        await fleet.StopAsync("c");
        DiskDamage.Copy(fleet.DirectoryOf("c"), fleet.DirectoryOf("copy"));
        fleet.Start("c", Three);
        await fleet.ReadyAsync("c");

        var refusal = Assert.Throws<NodeStartupException>(() => StartAsC("copy"));
        Assert.Contains("belongs to member", refusal.Message, StringComparison.Ordinal);
        Assert.Throws<NodeStartupException>(() => StartAsC("copy", new Uri(fleet.PeerUrl("a"))));
        StartAsC("twin");

        Assert.Contains("member 'c' is running", await fleet.FailureAsync("twin"), StringComparison.Ordinal);
        Assert.Contains(fleet["a"].Store.Status.Members, member => member.Id == fleet["c"].Store.Status.MemberId);

        void StartAsC(string node, params Uri[] join) =>
            fleet.Start(node, ["a", "b", node], adjust: settings => settings with { Name = "c", JoinUrls = join });
    }

    /// <summary>The founder's flags name no other member, so it must learn of them from their calls.</summary>
    [Fact]
    public async Task Members_add_themselves_and_then_heal_their_sole_founder()
    {
        await using var fleet = await Fleet.FormAsync("", "a");
        await fleet.PutAsync("a", "k", "v");
        foreach (var name in Three[1..])
        {
            fleet.Start(name, [name], adjust: settings => settings with { JoinUrls = [new Uri(fleet.PeerUrl("a"))] });
        }

        await VotesAsync(fleet, "b", voters: 3);
        await VotesAsync(fleet, "c", voters: 3);

        // The last promotion takes effect a number of slots later.
        await fleet.FillAsync("a", "later", Consensus.Configuration.DefaultAlpha);
        await WipeAsync(fleet, "a");
        fleet.Start("a", ["a"], adjust: Fleet.ListenUntilCalled);

        await VotesAsync(fleet, "a", voters: 3);
        Assert.Equal("v", fleet.Local("a", "k"));
    }

    /// <summary>Two members swap their addresses, and the third is no founder, so only the log names it.</summary>
    [Fact]
    public async Task Members_that_all_have_new_addresses_meet_again()
    {
        await using var fleet = await Fleet.FormAsync("", "a", "b");
        await fleet.JoinAsync("c", via: "a");
        await VotesAsync(fleet, "c", voters: 3);
        await fleet.PutAsync("c", "k", "v");
        await fleet.EqualDigestsAsync();
        await Task.WhenAll(Three.Select(fleet.StopAsync));
        var (first, second) = (fleet.PeerUrl("a"), fleet.PeerUrl("b"));
        fleet.SetPeerUrl("a", second);
        fleet.SetPeerUrl("b", first);
        fleet.Move("c");

        // The first two are a majority only if a finds c.
        string[][] groups =
        [
            ["a", "c"],
            ["b"],
        ];
        foreach (var group in groups)
        {
            Array.ForEach(group, name => fleet.Start(name, Three, adjust: s => s with { MembersMoved = true }));
            await Task.WhenAll(group.Select(fleet.ReadyAsync));
        }

        Assert.Equal(
            Three.Select(name => (name, fleet.PeerUrl(name))),
            fleet["b"].Store.Status.Members.Select(member => (member.Name, member.PeerUrls[0])).Order()
        );

        // A member applies a change before its journal holds it. This write needs b's vote, which follows the change.
        await fleet.StopAsync("c");
        await fleet.PutAsync("b", "after", "1");
        await fleet.StopAsync("b");
        fleet.Start("b", Three);
        await fleet.ReadyAsync("b");
        Assert.Equal("v", fleet.Local("b", "k"));
    }

    /// <summary>Returns the ID of the member.</summary>
    private static async Task<ulong> WipeAsync(Fleet fleet, string name)
    {
        var id = fleet[name].Store.Status.MemberId;
        await fleet.StopAsync(name);
        fleet.Wipe(name);
        return id;
    }

    private static async Task VotesAsync(Fleet fleet, string name, int voters)
    {
        await fleet.ReadyAsync(name);
        await fleet.EventuallyAsync($"{name} is one of {voters} voters", () =>
            fleet[name].Store.Status is { IsNonVoting: false, LacksVote: false } status
            && status.Members.Count == voters
            && status.Members.All(member => !member.IsNonVoting)
        );
    }
}
