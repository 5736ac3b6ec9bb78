using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Startup;
using PaxosStore.Node.Tests.Startup;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>Tests that one side stops when two clusters, or two histories of one, meet at an address.</summary>
[Trait("Suite", "Long")]
public sealed class MeetingScenarios
{
    private static readonly string[] Three = ["a", "b", "c"];
    private static readonly string[] Lost = ["a", "b"];

    public enum Rescue
    {
        Recovery,
        Restore,
        RestoreOfExport,
    }

    [Theory]
    [InlineData(Rescue.Recovery)]
    [InlineData(Rescue.Restore)]
    [InlineData(Rescue.RestoreOfExport)]
    public async Task A_lost_majority_that_returns_stops_and_keeps_its_data(Rescue rescue)
    {
        await using var cluster = await LoseMajorityAsync(rescue);

        foreach (var name in Lost)
        {
            cluster.Start(name, Three);
        }

        foreach (var name in Lost)
        {
            var reason = await cluster.FailureAsync(name);
            Assert.Contains("has replaced this member's cluster", reason, StringComparison.Ordinal);
            Assert.Contains($"--join {cluster.PeerUrl("c")}", reason, StringComparison.Ordinal);
            await Assert.ThrowsAsync<KvException>(() => cluster.GetOnceAsync(name, "color"));
            await cluster.StopAsync(name);

            var refusal = Assert.Throws<MemberStartupException>(() => cluster.Start(name, Three));
            Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
            var kept = OfflineLog.Read(cluster.DirectoryOf(name), long.MaxValue).Replay(cluster.End).View;
            Assert.Equal("old", Commands.Text(kept.Range(Commands.Range("color"))));
        }

        cluster.Wipe("a");
        await cluster.JoinAsync("a", via: "c");
        Assert.Equal("new", await cluster.GetAsync("a", "color"));
    }

    [Fact]
    public async Task A_recovery_can_be_taken_back_as_the_message_says()
    {
        await using var cluster = await LoseMajorityAsync(Rescue.Recovery);
        foreach (var name in Lost)
        {
            cluster.Start(name, Three);
            await cluster.FailureAsync(name);
            await cluster.StopAsync(name);
        }

        await cluster.StopAsync("c");
        cluster.Wipe("c");
        foreach (var name in Lost)
        {
            File.Delete(Path.Combine(cluster.DirectoryOf(name), "displaced"));
        }

        foreach (var name in Three)
        {
            cluster.Start(name, Three);
        }

        await cluster.VotesAsync("c", voters: 3);
        Assert.Equal("old", await cluster.GetAsync("c", "color"));
    }

    [Fact]
    public async Task A_member_that_joined_the_successor_knows_the_predecessor_after_a_restart()
    {
        await using var cluster = await LoseMajorityAsync(Rescue.Recovery);
        cluster.Wipe("b");
        await cluster.JoinAsync("b", via: "c");
        await cluster.VotesAsync("b", voters: 2);
        await cluster.StopAsync("b");
        await cluster.StopAsync("c");

        cluster.Start("b", Three);
        cluster.Start("a", Three);

        Assert.Contains(cluster.PeerUrl("b"), await cluster.FailureAsync("a"), StringComparison.Ordinal);
        Assert.False(cluster["b"].Failed.IsCompleted);
    }

    [Fact]
    public async Task A_recovered_copy_and_a_mistyped_member_add_stop_nobody()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.PutAsync("a", "color", "original");
        await cluster.StopAsync("a");
        DiskDamage.Copy(cluster.DirectoryOf("a"), cluster.DirectoryOf("copy"));
        cluster.Start("a", ["a"]);
        await cluster.RequestRecoveryAsync("copy");
        cluster.Start("copy", ["copy"]);
        await cluster.PutAsync("copy", "color", "copy");

        foreach (var (name, other) in new[] { ("a", "copy"), ("copy", "a") })
        {
            await cluster.ReadyAsync(name);
            await cluster[name].Admin.AddMemberAsync(cluster.PeerUrl(other), nonVoting: false, cluster.End);
            await cluster.LogsAsync(other, "of another cluster");

            // A member sends its first claims before it is ready.
            await cluster.StopAsync(name);
            cluster.Start(name, [name]);
            await cluster.FillAsync(name, "k", 20);
        }

        Assert.Equal("original", await cluster.GetAsync("a", "color"));
        Assert.Equal("copy", await cluster.GetAsync("copy", "color"));
        Assert.DoesNotContain(cluster.Members, member => member.Failed.IsCompleted);
    }

    [Fact]
    public async Task A_mistyped_member_update_to_the_address_of_a_copy_stops_nobody()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        await cluster.RequestRestoreAsync("copy", cluster.Backup("a"));
        cluster.Start("copy", ["copy"]);
        var moved = cluster["c"].Store.Status.MemberId;
        await cluster.StopAsync("c");
        await cluster.PutAsync("a", "k", "v");
        await cluster.ReadyAsync("copy");

        await cluster["a"].Admin.UpdateMemberAsync(moved, cluster.PeerUrl("copy"), cluster.End);

        // A member sends its first claims before it is ready.
        await cluster.StopAsync("a");
        cluster.Start("a", Three);
        await cluster.ReadyAsync("a");
        await cluster.PutAsync("a", "k", "w");
        Assert.DoesNotContain(cluster.Members, member => member.Failed.IsCompleted);
    }

    [Fact]
    public async Task A_voter_that_missed_a_removal_catches_up_although_a_copy_runs_at_that_address()
    {
        string[] four = [.. Three, "d"];
        await using var cluster = await InProcessCluster.FormAsync("", four);
        var backup = cluster.Backup("a");
        await cluster.StopAsync("c");
        await cluster.FillAsync("a", "k", 5);
        await cluster["a"].Admin.RemoveMemberAsync(cluster["d"].Store.Status.MemberId, cluster.End);
        await cluster.StopAsync("d");
        cluster.Wipe("d");
        await cluster.RequestRestoreAsync("d", backup);
        cluster.Start("d", ["d"]);
        await cluster.ReadyAsync("d");

        cluster.Start("c", four);

        await cluster.VotesAsync("c", voters: 3);
        await cluster.PutAsync("c", "k", "v");
        await cluster.EventuallyAsync("c may start again", () =>
            !File.Exists(Path.Combine(cluster.DirectoryOf("c"), "displaced"))
        );
    }

    [Fact]
    public async Task A_wiped_founder_stops_when_its_peers_reach_it_late()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        await GrowAndStopAsync(cluster);
        cluster.Wipe("a");
        cluster.Start("a", ["a"]);
        await cluster.PutAsync("a", "owner", "second");

        cluster.Start("b", Three);
        cluster.Start("c", Three);

        Assert.Contains("same name and address", await cluster.FailureAsync("a"), StringComparison.Ordinal);
        await cluster.StopAsync("a");
        Assert.Throws<MemberStartupException>(() => cluster.Start("a", ["a"]));
        cluster.Wipe("a");
        cluster.Start("a", ["a"], adjust: settings => settings with { JoinUrls = [new Uri(cluster.PeerUrl("b"))] });
        await cluster.VotesAsync("a", voters: 3);
        Assert.Equal("first", await cluster.GetAsync("a", "owner"));
    }

    [Fact]
    public async Task An_empty_cluster_on_unmounted_volumes_gives_way_once_the_real_one_has_a_leader()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Three);
        await cluster.PutAsync("a", "owner", "first");
        await Task.WhenAll(Three.Select(cluster.StopAsync));
        foreach (var name in Three)
        {
            Directory.Move(cluster.DirectoryOf(name), cluster.DirectoryOf($"volume-{name}"));
            cluster.Start(name, Three);
        }

        await Task.WhenAll(Three.Select(name => cluster.ReadyAsync(name)));

        await MountAsync("a");
        await cluster.LogsAsync("a", "of another cluster");
        await cluster.LogsAsync("b", "of another cluster");
        await cluster.FillAsync("b", "k", 20);
        await MountAsync("b");

        Assert.Contains("same name and address", await cluster.FailureAsync("c"), StringComparison.Ordinal);
        Assert.Equal("first", await cluster.GetAsync("a", "owner"));

        async Task MountAsync(string name)
        {
            Assert.DoesNotContain(cluster.Members, member => member.Failed.IsCompleted);
            await cluster.StopAsync(name);
            Directory.Delete(cluster.DirectoryOf(name), recursive: true);
            Directory.Move(cluster.DirectoryOf($"volume-{name}"), cluster.DirectoryOf(name));
            cluster.Start(name, Three);
        }
    }

    [Fact]
    public async Task An_image_of_the_founder_from_when_it_was_alone_replaces_itself_without_an_alarm()
    {
        await using var cluster = await StartFromImageOfFounderAsync(writes: 1);

        Assert.Contains(
            "older than another member remembers",
            await cluster.FailureAsync("a"),
            StringComparison.Ordinal
        );
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"]);
        await cluster.VotesAsync("a", voters: 3);
        Assert.Equal("first", await cluster.GetAsync("a", "owner"));
        await cluster.ReadyAsync("b");
        Assert.False(cluster["b"].Store.View.HasAlarm(AlarmKind.Corrupt));
    }

    [Fact]
    public async Task An_image_of_the_founder_that_has_outgrown_its_position_stops_for_its_log()
    {
        await using var cluster = await StartFromImageOfFounderAsync(writes: 600);

        Assert.Contains("differs from that of the other", await cluster.FailureAsync("a"), StringComparison.Ordinal);
    }

    /// <summary>Leaves a and b stopped with the color "old", and c as a new cluster with the color "new".</summary>
    private static async Task<InProcessCluster> LoseMajorityAsync(Rescue rescue)
    {
        var cluster = await InProcessCluster.FormAsync("", Three);
        await cluster.PutAsync("c", "color", "old");
        await cluster.EqualDigestsAsync();
        var backup = cluster.Backup("c");
        foreach (var name in Three)
        {
            await cluster.StopAsync(name);
        }

        if (rescue == Rescue.RestoreOfExport)
        {
            using var export = OfflineLog.Read(cluster.DirectoryOf("c"), long.MaxValue).Export(cluster.End);
            backup = [.. export.Chunks().SelectMany(chunk => chunk.ToArray())];
        }

        if (rescue == Rescue.Recovery)
        {
            await cluster.RequestRecoveryAsync("c");
        }
        else
        {
            cluster.Wipe("c");
            await cluster.RequestRestoreAsync("c", backup);
        }

        cluster.Start("c", ["c"]);
        await cluster.PutAsync("c", "color", "new");
        return cluster;
    }

    /// <summary>Starts a from an old image, lets it write alone and restart, and then starts its peers.</summary>
    private static async Task<InProcessCluster> StartFromImageOfFounderAsync(int writes)
    {
        var cluster = await InProcessCluster.FormAsync("", "a");
        await cluster.StopAsync("a");
        DiskDamage.Copy(cluster.DirectoryOf("a"), cluster.DirectoryOf("image"));
        cluster.Start("a", ["a"]);
        await GrowAndStopAsync(cluster);
        cluster.Wipe("a");
        DiskDamage.Copy(cluster.DirectoryOf("image"), cluster.DirectoryOf("a"));
        cluster.Start("a", ["a"]);
        await cluster.FillAsync("a", "alone", writes);
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"]);
        await cluster.ReadyAsync("a");

        cluster.Start("b", Three);
        cluster.Start("c", Three);
        return cluster;
    }

    private static async Task GrowAndStopAsync(InProcessCluster cluster)
    {
        await cluster.PutAsync("a", "owner", "first");
        await cluster.JoinAsync("b", via: "a");
        await cluster.VotesAsync("b", voters: 2);
        await cluster.FillAsync("a", "k", 30);
        await cluster.JoinAsync("c", via: "a");
        await cluster.VotesAsync("c", voters: 3);
        foreach (var name in Three)
        {
            await cluster.StopAsync(name);
        }
    }
}
