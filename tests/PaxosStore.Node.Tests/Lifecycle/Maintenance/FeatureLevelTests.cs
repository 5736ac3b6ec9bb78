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

    private static readonly string[] Names = ["a", "b", "c"];

    [Fact]
    public void No_option_enables_a_level_that_this_version_lacks()
    {
        var error = Assert.ThrowsAny<Exception>(() => TestMember.Settings($"max-feature-level = {New}"));
        Assert.Contains("max-feature-level", error.Message, StringComparison.Ordinal);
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
