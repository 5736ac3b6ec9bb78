using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Tests.Startup;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Members lose their directories or addresses, and return without a command.</summary>
[Trait("Suite", "Long")]
public sealed class HealingScenarios
{
    private static readonly string[] Three = ["a", "b", "c"];
    private static readonly Author Root = new(ChangeSource.Etcd, "the root", "10.0.0.1");

    [Fact]
    public async Task A_member_that_lost_its_directory_replaces_itself_unless_that_is_switched_off()
    {
        await using var fleet = await InProcessCluster.FormAsync("snapshot-count = 40", Three);
        await fleet.FillUntilTruncatedAsync("a");
        var old = await WipeAsync(fleet, "c");
        fleet.Start("c", Three, adjust: settings => settings with { AutoJoin = false });
        Assert.Contains("paxosctl member replace c", await fleet.FailureAsync("c"), StringComparison.Ordinal);
        await fleet.StopAsync("c");
        Assert.Contains(fleet["a"].Store.Status.Members, member => member.Id == old);

        fleet.Start("c", Three);

        await fleet.VotesAsync("c", voters: 3);
        Assert.NotEqual(old, fleet["c"].Store.Status.MemberId);
        await fleet.StopAsync("a");
        await fleet.PutAsync("c", "after", "1");
        Assert.Equal("0", fleet.Local("c", "k0"));
    }

    [Fact]
    public async Task Two_members_that_lost_their_directories_wait_and_write_nothing()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        await fleet.PutAsync("a", "k", "v");
        await WipeAsync(fleet, "b");
        await WipeAsync(fleet, "c");

        foreach (var name in Three[1..])
        {
            fleet.Start(name, Three);
        }

        foreach (var name in Three[1..])
        {
            await fleet.LogsAsync(name, "run 'paxosctl offline recover' on a survivor");
            Assert.False(PaxosNode.HasMember(fleet.DirectoryOf(name)));
        }

        Assert.Equal("v", fleet.Local("a", "k"));
    }

    [Fact]
    public async Task Neither_a_twin_nor_a_copy_displaces_a_running_member()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        await fleet.StopAsync("c");
        DiskDamage.Copy(fleet.DirectoryOf("c"), fleet.DirectoryOf("copy"));
        fleet.Start("c", Three);
        await fleet.ReadyAsync("c");

        var refusal = Assert.Throws<NodeStartupException>(() => StartAsC("copy"));
        Assert.Contains("belongs to member", refusal.Message, StringComparison.Ordinal);
        Assert.Throws<NodeStartupException>(() => StartAsC("copy", new Uri(fleet.PeerUrl("a"))));
        StartAsC("twin");

        Assert.Contains("member 'c' has the peer URL", await fleet.FailureAsync("twin"), StringComparison.Ordinal);
        Assert.Contains(fleet["a"].Store.Status.Members, member => member.Id == fleet["c"].Store.Status.MemberId);

        fleet.Start("copy", ["a", "b", "copy"], existing: true, settings => settings with { Name = "c" });
        await fleet.LogsAsync("a", $"a process at {fleet.PeerUrl("copy")} claims to be member");
        await fleet.StopAsync("b");
        await fleet.PutAsync("c", "k", "v");

        void StartAsC(string node, params Uri[] join) =>
            fleet.Start(node, ["a", "b", node], adjust: settings => settings with { Name = "c", JoinUrls = join });
    }

    /// <summary>A restore of a whole Kubernetes namespace under another name starts such a copy.</summary>
    [Fact]
    public async Task A_copy_that_calls_under_the_peer_URL_of_a_running_member_is_named_and_refused()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a", "b");
        await fleet.StopAsync("b");
        DiskDamage.Copy(fleet.DirectoryOf("b"), fleet.DirectoryOf("copy"));
        fleet.Start("b", ["a", "b"]);
        await fleet.PutAsync("b", "k", "v");
        var earlierLines = fleet.LogOf("b").Count;
        var original = new Uri(fleet.PeerUrl("b"));

        fleet.Start("copy", ["a", "copy"], adjust: s => s with { Name = "b", AdvertisePeerUrl = original });

        await fleet.LogsAsync("a", $"two processes claim to be the member at {fleet.PeerUrl("b")}");
        await fleet.FillAsync("b", "k", 100);
        Assert.DoesNotContain(fleet.LogOf("b").Skip(earlierLines), line =>
            line.Contains("lost the connection", StringComparison.Ordinal)
        );
        Assert.False(fleet["copy"].Ready.IsCompleted);
    }

    [Fact]
    public async Task A_short_lived_member_that_adds_itself_gets_no_vote()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        Join(fleet, "pod-1");
        await fleet.ReadyAsync("pod-1");
        await fleet.PutAsync("pod-1", "k", "v");
        await fleet.StopAsync("pod-1");

        Join(fleet, "pod-2");

        Assert.Contains("--max-learners", await fleet.FailureAsync("pod-2"), StringComparison.Ordinal);
        await fleet.PutAsync("a", "k", "w");
        var change = Assert.Single(fleet["a"].Admin.MemberChanges);
        Assert.Equal(("add", new Author(ChangeSource.Member, "pod-1")), (change.Operation, change.Author));
    }

    /// <summary>The founder's flags name no other member, so it must learn of them from their calls.</summary>
    [Fact]
    public async Task Members_that_were_promoted_heal_their_sole_founder()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a");
        await fleet.PutAsync("a", "k", "v");
        foreach (var name in Three[1..])
        {
            Join(fleet, name);
            await fleet.ReadyAsync(name);
            await fleet["a"].Admin.PromoteMemberAsync(fleet[name].Store.Status.MemberId, fleet.End, Root);
        }

        await WipeAsync(fleet, "a");
        fleet.Start("a", ["a"], adjust: InProcessCluster.ListenUntilCalled);

        await fleet.VotesAsync("a", voters: 3);
        Assert.Equal("v", fleet.Local("a", "k"));
        await fleet.EqualDigestsAsync();
        var changes = fleet["b"].Admin.MemberChanges.TakeLast(4).ToList();
        Assert.Equal(["add", "promote", "replace", "promote"], changes.Select(change => change.Operation));
        Assert.Equal(Root, changes[1].Author);
        Assert.Equal(new Author(ChangeSource.Member, "a"), changes[2].Author);
        Assert.Contains(changes[3].Author.User, Three[1..]);
    }

    [Fact]
    public async Task A_member_joins_through_a_snapshot_that_lists_former_addresses()
    {
        await using var fleet = await InProcessCluster.FormAsync("snapshot-count = 200", "a");
        await fleet.FillUntilTruncatedAsync("a");
        await fleet.StopAsync("a");
        fleet.Move("a");
        fleet.Start("a", ["a"], adjust: settings => settings with { MembersMoved = true });
        await fleet.ReadyAsync("a");

        await fleet.JoinAsync("b", via: "a");

        await fleet.VotesAsync("b", voters: 2);
    }

    [Fact]
    public async Task A_voter_forms_a_quorum_with_a_member_that_moved_while_it_was_down()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        await fleet.StopAsync("c");
        await fleet.StopAsync("b");
        fleet.Move("b");
        await fleet.StopAsync("a");
        Array.ForEach(["a", "b"], name => fleet.Start(name, Three, adjust: s => s with { MembersMoved = true }));
        await fleet.ReadyAsync("b");
        await fleet.PutAsync("b", "k", "v");
        await fleet.StopAsync("a");

        fleet.Start("c", Three);

        await fleet.ReadyAsync("c");
        Assert.Equal("v", fleet.Local("c", "k"));
    }

    [Fact]
    public async Task A_directory_that_returns_after_it_was_replaced_is_outdated()
    {
        await using var fleet = await InProcessCluster.FormAsync("", Three);
        await fleet.StopAsync("c");
        var volume = fleet.DirectoryOf("c") + ".unmounted";
        Directory.Move(fleet.DirectoryOf("c"), volume);
        fleet.Start("c", Three);
        await fleet.VotesAsync("c", voters: 3);
        await WipeAsync(fleet, "c");
        Directory.Move(volume, fleet.DirectoryOf("c"));

        fleet.Start("c", Three);
        Assert.Contains("replaces itself", await fleet.FailureAsync("c"), StringComparison.Ordinal);
        await fleet.StopAsync("c");
        fleet.Start("c", Three);

        await fleet.VotesAsync("c", voters: 3);
    }

    /// <summary>Two members swap their addresses, and the third is no founder, so only the log names it.</summary>
    [Fact]
    public async Task Members_that_all_have_new_addresses_meet_again()
    {
        await using var fleet = await InProcessCluster.FormAsync("", "a", "b");
        await fleet.JoinAsync("c", via: "a");
        await fleet.VotesAsync("c", voters: 3);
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

    private static void Join(InProcessCluster fleet, string name) =>
        fleet.Start(name, [name], adjust: settings => settings with { JoinUrls = [new Uri(fleet.PeerUrl("a"))] });

    /// <summary>Returns the ID of the member.</summary>
    private static async Task<ulong> WipeAsync(InProcessCluster fleet, string name)
    {
        var id = fleet[name].Store.Status.MemberId;
        await fleet.StopAsync(name);
        fleet.Wipe(name);
        return id;
    }
}
