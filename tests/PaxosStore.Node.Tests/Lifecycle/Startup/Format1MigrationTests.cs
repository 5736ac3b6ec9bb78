using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Lifecycle.Startup;

/// <summary>
/// Takes directories of feature level 1 for those of format 1, which has the same files. <c>Format1Tests</c> checks the
/// effect of the commands, and <c>tests/System/upgrade</c> runs the real build.
/// </summary>
[Trait("Suite", "Long")]
public sealed class Format1MigrationTests
{
    private static readonly string[] Names = ["a", "b", "c"];

    [Fact]
    public async Task A_journal_that_could_replay_differently_is_refused_until_a_snapshot_covers_it()
    {
        await using var cluster = new InProcessCluster();
        await StartAtLevel1Async(cluster, "a");
        var directory = cluster.DirectoryOf("a");
        await cluster.PutAsync("a", "key", "value");
        await ExceedQuotaAsync(cluster);
        await StopAsFormat1Async(cluster, "a");
        var files = DataFiles.HashFiles(directory);

        cluster.Start("a", ["a"]);

        Assert.Contains("etcdctl defrag", await cluster.FailureAsync("a"), StringComparison.Ordinal);
        await cluster.StopAsync("a");
        using (var log = OfflineLog.Read(directory, long.MaxValue))
        {
            var refusal = Assert.Throws<MemberStartupException>(() => log.Export(cluster.End));
            Assert.Contains("has format 1", refusal.Message, StringComparison.Ordinal);
        }

        Assert.Equal(files, DataFiles.HashFiles(directory));

        DiskDamage.SetIdentityField(directory, "format", 2);
        await StartAtLevel1Async(cluster, "a");
        await cluster["a"].Admin.DefragmentAsync(cluster.End);
        await StopAsFormat1Async(cluster, "a");
        await StartAsync(cluster, "a");
        Assert.Equal("value", cluster.Local("a", "key"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_migration_that_ends_before_its_commit_is_repeated(bool hasSnapshot)
    {
        await using var cluster = new InProcessCluster();
        await StartAtLevel1Async(cluster, "a");
        var (identity, large) = (Path.Combine(cluster.DirectoryOf("a"), "identity"), new string('v', 2_000));
        await cluster.PutAsync("a", "first", large);
        if (hasSnapshot)
        {
            await cluster["a"].Admin.DefragmentAsync(cluster.End);
        }

        await cluster.PutAsync("a", "second", large);
        await StopAsFormat1Async(cluster, "a");
        var obstacle = Directory.CreateDirectory(identity + ".part");
        cluster.Start("a", ["a"]);
        await cluster.FailureAsync("a");
        await cluster.StopAsync("a");
        Assert.NotEmpty(DiskDamage.Snapshots(cluster.DirectoryOf("a")));
        Assert.Equal("format=1", File.ReadLines(identity).First());
        obstacle.Delete();

        // The second start replays from the marked snapshot again.
        for (var start = 0; start < 2; start++)
        {
            await StartAsync(cluster, "a");
            Assert.Equal((large, large), (cluster.Local("a", "first"), cluster.Local("a", "second")));
            Assert.NotEqual(DataVersion.Format1, cluster["a"].Store.View.Cluster.DataVersion);
            await cluster.StopAsync("a");
            Assert.Equal("format=2", File.ReadLines(identity).First());
        }
    }

    [Fact]
    public async Task A_member_that_lags_gets_a_snapshot_instead_of_entries_that_nobody_has_checked()
    {
        await using var cluster = new InProcessCluster();
        await StartAtLevel1Async(cluster, Names);
        await cluster.FillAsync("a", "early", 3);
        await StopAsFormat1Async(cluster, "c");
        await cluster.FillAsync("a", "late", 3);
        await ExceedQuotaAsync(cluster);
        foreach (var name in Names[..2])
        {
            await cluster.PutAsync(name, name, "value");
            await cluster[name].Admin.DefragmentAsync(cluster.End);
        }

        await StopAsFormat1Async(cluster, "a");
        await StopAsFormat1Async(cluster, "b");

        await StartAsync(cluster, Names);

        await cluster.EqualDigestsAsync();
        Assert.Equal("2", cluster.Local("c", "late2"));
        Assert.Contains(cluster.LogOf("c"), line =>
            line.Contains("caught up from a snapshot", StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task A_journal_in_a_database_opens_although_format_1_has_not_recorded_its_truncation()
    {
        await using var cluster = new InProcessCluster("snapshot-count = 20") { Journals = Journals.Sqlite };
        await StartAtLevel1Async(cluster, "a");
        var count = await cluster.FillUntilTruncatedAsync("a");
        await cluster.FillAsync("a", "later", 5);
        await StopAsFormat1Async(cluster, "a");
        DiskDamage.SetIdentityField(cluster.DirectoryOf("a"), "deleted-through", 0);

        for (var start = 0; start < 2; start++)
        {
            await StartAsync(cluster, "a");
            Assert.Equal($"{count - 1}", cluster.Local("a", $"k{count - 1}"));
            await cluster.StopAsync("a");
        }
    }

    private static async Task ExceedQuotaAsync(InProcessCluster cluster)
    {
        var quota = new PrefixQuota(KeySpace.User, "small/", "", Footprint.InMemory(1_000));
        await cluster.ExecuteAsync("a", new QuotaSetCommand(quota));
        var error = await Assert.ThrowsAsync<KvException>(() => cluster.PutAsync("a", "small/key", new('v', 2_000)));
        Assert.Equal(KvErrorCode.QuotaExceeded, error.Code);
    }

    private static async Task StopAsFormat1Async(InProcessCluster cluster, string name)
    {
        await cluster.StopAsync(name);
        DiskDamage.SetIdentityField(cluster.DirectoryOf(name), "format", 1);
    }

    private static async Task StartAtLevel1Async(InProcessCluster cluster, params string[] names)
    {
        foreach (var name in names)
        {
            cluster.Start(name, names, adjust: settings => settings with { MaxFeatureLevel = FeatureLevel.Initial });
        }

        await Task.WhenAll(names.Select(cluster.ReadyAsync));
    }

    private static async Task StartAsync(InProcessCluster cluster, params string[] names)
    {
        Array.ForEach(names, name => cluster.Start(name, names));
        await Task.WhenAll(names.Select(cluster.ReadyAsync));
    }
}
