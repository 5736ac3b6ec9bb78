using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Lifecycle.Maintenance;

/// <summary>
/// Upgrades to a version that does not exist yet. Its members support one more level, and it has one new command.
/// </summary>
public sealed class FeatureLevelTests
{
    private const int Old = FeatureLevel.Latest;
    private const int New = Old + 1;
    private const int TooOld = FeatureLevel.Oldest - 1;

    private static readonly string[] Names = ["a", "b", "c"];

    [Fact]
    public void No_option_enables_a_level_that_this_version_lacks()
    {
        var error = Assert.ThrowsAny<Exception>(() => TestMember.Settings($"max-feature-level = {New}"));
        Assert.Contains("max-feature-level", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_level_that_this_version_has_left_behind_is_refused_with_the_upgrade_step()
    {
        var error = Assert.Throws<MemberStartupException>(() => TestMember.Settings($"max-feature-level = {TooOld}"));
        Assert.Contains("Remove the option from all members", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_refuses_peers_that_are_two_levels_older_until_they_are_upgraded()
    {
        await using var cluster = await FormTooOldAsync();
        await cluster.StopAsync("a");

        var upgraded = cluster.Start("a", Names).Store;

        await cluster.LogsAsync("a", "refusing member b");
        await cluster.LogsAsync("a", "refusing member c");
        await cluster.PutAsync("b", "key", "newer");
        Assert.False(upgraded.HasState);
        await cluster.EventuallyAsync("a has heard of b's progress without following it", () =>
            cluster["a"].Status.Observe() is var seen
            && seen.Peers.Any(peer => peer.Status.AppliedSlot >= cluster["b"].Store.View.AppliedSlot)
            && seen.Own.AppliedSlot < cluster["b"].Store.View.AppliedSlot
        );

        await Task.WhenAll(Names[1..].Select(cluster.StopAsync));
        Array.ForEach(Names[1..], name => cluster.Start(name, Names));
        await Task.WhenAll(Names.Select(cluster.ReadyAsync));
        await WaitForLevelAsync(cluster, FeatureLevel.Latest);
        Assert.Equal("newer", await cluster.GetAsync("a", "key"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task An_older_cluster_starts_without_a_dead_member_and_never_serves_at_its_old_level()
    {
        await using var cluster = await FormTooOldAsync();
        await Task.WhenAll(Names.Select(cluster.StopAsync));

        Array.ForEach(Names[..2], name => cluster.Start(name, Names));

        Assert.Equal(FeatureLevel.Oldest, await ReadFirstLevelAsync(cluster, "a"));
        Assert.Equal("value", await cluster.GetAsync("b", "key"));
        cluster.Start("c", Names);
        await cluster.ReadyAsync("c");
        await WaitForLevelAsync(cluster, FeatureLevel.Latest);
    }

    [Theory]
    [InlineData(Old, Old)]
    [InlineData(FeatureLevel.Oldest, FeatureLevel.Oldest)]
    public async Task The_first_read_of_a_new_cluster_sees_the_level_of_its_oldest_member(int levelOfC, int expected)
    {
        await using var cluster = new InProcessCluster("request-timeout = 30s");
        foreach (var name in Names)
        {
            cluster.Start(name, Names, adjust: Version(name == "c" ? levelOfC : Old));
        }

        var levels = await Task.WhenAll(Names.Select(name => ReadFirstLevelAsync(cluster, name)));

        Assert.Equal([expected, expected, expected], levels);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task An_initial_member_that_fails_in_the_bootstrap_does_not_hold_the_level_back()
    {
        await using var cluster = new InProcessCluster("request-timeout = 30s");
        var names = Names.OrderBy(cluster.PeerUrl, StringComparer.Ordinal).ToArray();
        var (late, others) = (names[^1], names[..^1]);

        // The member takes part in the bootstrap, and then fails to write its identity.
        var obstacle = Directory.CreateDirectory(Path.Combine(cluster.DirectoryOf(late), "identity.part"));
        foreach (var name in names)
        {
            cluster.Start(name, Names);
        }

        await cluster.FailureAsync(late);
        await cluster.StopAsync(late);
        var levels = await Task.WhenAll(others.Select(name => ReadFirstLevelAsync(cluster, name)));
        Assert.Equal([Old, Old], levels);

        obstacle.Delete();
        cluster.Start(late, Names);
        Assert.Equal(Old, await ReadFirstLevelAsync(cluster, late));
    }

    [Fact]
    public async Task A_cluster_from_a_backup_of_level_1_serves_at_the_latest_level()
    {
        await using var cluster = new InProcessCluster("request-timeout = 30s");
        cluster.Start("a", ["a"], adjust: Version(FeatureLevel.Initial));
        Assert.Equal(FeatureLevel.Initial, await ReadFirstLevelAsync(cluster, "a"));
        await cluster.RequestRestoreAsync("b", cluster.Backup("a"));
        await cluster.StopAsync("a");

        cluster.Start("b", ["b"]);

        Assert.Equal(FeatureLevel.Latest, await ReadFirstLevelAsync(cluster, "b"));
    }

    [Fact]
    public async Task A_command_reaches_the_log_only_at_its_level()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        var write = new NewCommand(Commands.Put("key", "value"));
        foreach (var command in (KvCommand[])[write, new SequenceCommand([write])])
        {
            var error = await Assert.ThrowsAsync<KvException>(() =>
                cluster["a"].Store.ExecuteAsync(command, cluster.End).AsTask()
            );
            Assert.Equal(KvErrorCode.FeatureLevelTooLow, error.Code);
        }

        Assert.Null(cluster.Local("a", "key"));

        await RestartAsync(cluster, "a", New);
        await WaitForLevelAsync(cluster, New);
        await cluster["a"].Store.ExecuteAsync(write, cluster.End);
        Assert.Equal("value", cluster.Local("a", "key"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_below_the_cluster_feature_level_cannot_join()
    {
        await using var cluster = new InProcessCluster();
        cluster.Start("a", ["a"], adjust: Version(New));
        await WaitForLevelAsync(cluster, New);
        await cluster["a"].Admin.AddMemberAsync(cluster.PeerUrl("b"), nonVoting: false, cluster.End);

        cluster.Start("b", ["a", "b"], existing: true, Version(Old));

        Assert.StartsWith(
            $"the cluster is at feature level {New}",
            await cluster.FailureAsync("b"),
            StringComparison.Ordinal
        );
        await cluster.PutAsync("a", "key", "value");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_can_roll_back_until_the_last_one_is_upgraded()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Names);
        await WaitForLevelAsync(cluster, Old);
        (string Name, int Level)[] restarts = [("a", New), ("b", New), ("a", Old), ("c", New)];
        foreach (var (name, level) in restarts)
        {
            await RestartAsync(cluster, name, level);
            await cluster.PutAsync(name, $"{name}{level}", "value");
            Assert.Equal(Old, cluster[name].Store.View.Cluster.Settings.FeatureLevel);
        }

        await RestartAsync(cluster, "a", New);

        await WaitForLevelAsync(cluster, New);
        Assert.All(restarts, restart => Assert.Equal("value", cluster.Local("a", $"{restart.Name}{restart.Level}")));

        await cluster.StopAsync("b");
        var files = DataFiles.HashFiles(cluster.DirectoryOf("b"));
        var refusal = Assert.Throws<MemberStartupException>(() => cluster.Start("b", Names, adjust: Version(Old)));
        Assert.Contains($"needs feature level {New}", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(files, DataFiles.HashFiles(cluster.DirectoryOf("b")));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_last_old_member_can_replace_itself_after_a_lost_disk()
    {
        await using var cluster = await InProcessCluster.FormAsync("", Names);
        await WaitForLevelAsync(cluster, Old);
        await RestartAsync(cluster, "a", New);
        await RestartAsync(cluster, "b", New);

        await cluster.StopAsync("c");
        cluster.Wipe("c");
        cluster.Start("c", Names, adjust: Version(Old));

        await cluster.VotesAsync("c", voters: 3);
        Assert.Equal(Old, cluster["a"].Store.View.Cluster.Settings.FeatureLevel);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Offline_commands_refuse_a_later_level_even_without_the_identity_file()
    {
        await using var cluster = new InProcessCluster();
        cluster.Start("a", ["a"], adjust: Version(New));
        await WaitForLevelAsync(cluster, New);
        await cluster.StopAsync("a");
        var directory = cluster.DirectoryOf("a");

        AssertNeedsNewLevel(() => OfflineLog.Read(directory, long.MaxValue));
        File.Delete(Path.Combine(directory, "identity"));
        AssertNeedsNewLevel(() => OfflineLog.Read(directory, long.MaxValue).Export(cluster.End));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_does_not_start_from_a_backup_of_a_later_level()
    {
        await using var cluster = new InProcessCluster();
        cluster.Start("a", ["a"], adjust: Version(New));
        await WaitForLevelAsync(cluster, New);
        await cluster.RequestRestoreAsync("b", cluster.Backup("a"));

        AssertNeedsNewLevel(() => cluster.Start("b", ["b"], adjust: Version(Old)));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_leader_forgets_removed_members()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        var store = cluster["a"].Store;
        await store.ExecuteAsync(new PublishMemberCommand(7, "removed", []), cluster.End);
        await cluster.EventuallyAsync("one member is left", () =>
            store.View.Members.Keys.SequenceEqual([store.Status.MemberId])
        );
    }

    private static async Task<InProcessCluster> FormTooOldAsync()
    {
        var cluster = new InProcessCluster();
        Array.ForEach(Names, name => cluster.Start(name, Names, adjust: Version(TooOld)));
        await Task.WhenAll(Names.Select(cluster.ReadyAsync));
        await cluster.PutAsync("a", "key", "value");
        return cluster;
    }

    /// <summary>Returns the level that a client meets if it calls as soon as the member runs.</summary>
    private static async Task<int> ReadFirstLevelAsync(InProcessCluster cluster, string name)
    {
        var view = await Poll.RetryAsync(
            () => cluster[name].Store.ReadAsync(ReadConsistency.Serializable, cluster.End).AsTask(),
            error => error is KvException { Code: KvErrorCode.Timeout or KvErrorCode.NoLeader }
        );
        return view.Cluster.Settings.FeatureLevel;
    }

    private static void AssertNeedsNewLevel(Func<object> open)
    {
        var refusal = Assert.Throws<MemberStartupException>(open);
        Assert.Contains($"needs feature level {New}", refusal.Message, StringComparison.Ordinal);
    }

    private static Func<MemberSettings, MemberSettings> Version(int level) =>
        settings => settings with { MaxFeatureLevel = level };

    /// <summary>Restarts a member in another version, and waits until it has published its level.</summary>
    private static async Task RestartAsync(InProcessCluster cluster, string name, int level)
    {
        var members = cluster.Members.Select(cluster.NameOf).ToArray();
        await cluster.StopAsync(name);
        var store = cluster.Start(name, members, adjust: Version(level)).Store;
        await cluster.ReadyAsync(name);
        await cluster.EventuallyAsync($"{name} has published level {level}", () =>
            store.View.Cluster.Published.GetValueOrDefault(store.Status.MemberId).SupportedLevel == level
        );
    }

    private static Task WaitForLevelAsync(InProcessCluster cluster, int level) =>
        cluster.EventuallyAsync($"the cluster is at level {level}", () =>
            cluster.Members.All(member => member.Store.View.Cluster.Settings.FeatureLevel == level)
        );

    /// <summary>A command of the new level. It enters the log as the command that it wraps.</summary>
    private sealed record NewCommand(KvCommand Inner) : KvCommand
    {
        public override int RequiredLevel() => New;

        internal override void Write(ByteWriter writer) => Inner.Write(writer);

        internal override KvResult Apply(KvState state) => Inner.Apply(state);
    }
}
