using System.Text;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Tests.Lifecycle.Startup;

namespace PaxosStore.Node.Tests.InProcessClusters;

/// <summary>A member repairs its damaged values, and keeps its directory.</summary>
[Trait("Suite", "Long")]
public sealed class RepairScenarios
{
    private const string Options = "snapshot-count = 20";

    private static readonly string[] Names = ["a", "b", "c"];
    private static readonly string Secret = string.Concat(Enumerable.Range(0, 300));

    [Fact]
    public async Task A_command_waits_for_a_repair_and_an_erasure_leaves_no_copy_of_it()
    {
        await using var cluster = await FormAsync(Names);
        Flip(cluster, "a");

        var isGreater = new Comparison(
            Commands.Prefix("secret"),
            CompareTarget.Value,
            CompareResult.Greater,
            0,
            default
        );
        var delete = new WriteCommand(new TxnOp([isGreater], [new DeleteRangeOp(Commands.Prefix("secret"))], []));
        await cluster.ExecuteAsync("b", delete);
        await cluster.EqualDigestsAsync();
        await cluster.ExecuteAsync("b", new EraseHistoryCommand());

        await cluster.EventuallyAsync("no copy", () => FindFiles(cluster, "a", Secret[10..]).Count == 0);
        Assert.Null(cluster.Local("a", "secret"));
        AssertRepaired(cluster, "a");
    }

    [Fact]
    public async Task A_replay_gets_a_damaged_value_from_a_peer()
    {
        await using var cluster = await FormAsync(Names);
        await cluster.StopAsync("a");
        cluster.Start("a", Names, options: "snapshot-count = 100000");
        await cluster.ReadyAsync("a");
        var isGreater = new Comparison(
            Commands.Prefix("secret"),
            CompareTarget.Value,
            CompareResult.Greater,
            0,
            default
        );
        await cluster.ExecuteAsync("a", new WriteCommand(new TxnOp([isGreater], [Commands.Put("seen", "yes").Op], [])));
        await cluster.PutAsync("a", "later", "");
        await cluster.StopAsync("a");
        Flip(cluster, "a");

        cluster.Start("a", Names);
        await cluster.ReadyAsync("a");

        Assert.Equal("yes", await cluster.GetAsync("a", "seen"));
        AssertRepaired(cluster, "a");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_replay_that_needs_a_value_which_all_peers_have_compacted_takes_their_snapshot(bool isLogLong)
    {
        await using var cluster = await FormAsync(Names);
        await cluster.StopAsync("a");
        cluster.Start("a", Names, options: "snapshot-count = 100000");
        await cluster.ReadyAsync("a");
        var self = cluster["a"].Status.Observe().Own.Id;
        var secret = Commands.Prefix("secret");
        var isGreater = new Comparison(secret, CompareTarget.Value, CompareResult.Greater, 0, default);
        var txn = new TxnOp([isGreater], [Commands.Put("seen", "yes").Op, new DeleteRangeOp(secret)], []);
        await cluster.ExecuteAsync("a", new WriteCommand(txn));
        await cluster.PutAsync("a", "later", "");
        await cluster.StopAsync("a");
        Flip(cluster, "a");
        await cluster.ExecuteAsync("b", new EraseHistoryCommand());
        await cluster.EventuallyAsync("the erasure on both peers", () =>
            FindFiles(cluster, "b", Secret).Count + FindFiles(cluster, "c", Secret).Count == 0
        );

        // The start replays a log that does not fit into memory itself, before the learner's actor exists.
        cluster.Start("a", Names, adjust: s => isLogLong ? s with { Paxos = s.Paxos with { LogMemoryBytes = 1 } } : s);
        await cluster.LogsAsync("a", "asks its peers for a snapshot instead", maxWait: TimeSpan.FromMinutes(1));
        await cluster.ReadyAsync("a");

        Assert.Equal("yes", await cluster.GetAsync("a", "seen"));
        Assert.Equal(self, cluster["a"].Status.Observe().Own.Id);
        await cluster.EqualDigestsAsync();
    }

    [Fact]
    public async Task A_member_starts_without_its_value_files_and_the_repair_outlives_a_restart()
    {
        await using var cluster = await FormAsync(Names);
        await cluster.StopAsync("a");
        var values = DataDirectory.GetValuePath(cluster.DirectoryOf("a"));
        var lost = ValueFile.Parse(Path.GetFileName(Assert.Single(Directory.GetFiles(values))))!;
        var patch = Path.Combine(values, new ValueFile(lost.Number + 1, lost.ErasedAtSlot).Name);
        Directory.Delete(values, recursive: true);

        cluster.Start("a", Names);
        await cluster.ReadyAsync("a");

        await cluster.EventuallyAsync("a repair", () => cluster["a"].Status.Observe().Own.Storage.RepairedValues > 0);
        AssertRepaired(cluster, "a");
        await cluster.EventuallyAsync("a snapshot with the new location", () =>
            !File.Exists(patch) && FindFiles(cluster, "a", Secret).Count == 1
        );
        await cluster.StopAsync("a");
        cluster.Start("a", Names);
        await cluster.ReadyAsync("a");
        Assert.Equal(Secret, await cluster.GetAsync("a", "secret"));
        Assert.Equal(0, cluster["a"].Status.Observe().Own.Storage.RepairedValues);
    }

    [Fact]
    public async Task A_backup_and_a_served_snapshot_wait_for_the_repair()
    {
        await using var cluster = await FormAsync(Names);
        Flip(cluster, "a");
        Flip(cluster, "b");

        Assert.True(cluster.Backup("a").AsSpan().IndexOf(Encoding.UTF8.GetBytes(Secret)) >= 0);
        await cluster.StopAsync("c");
        cluster.Wipe("c");
        cluster.Start("c", Names);
        await cluster.ReadyAsync("c");

        Assert.Equal(Secret, await cluster.GetAsync("c", "secret"));
        AssertRepaired(cluster, "a");
    }

    [Fact]
    public async Task A_rescue_takes_a_damaged_value_from_the_journal()
    {
        await using var cluster = await InProcessCluster.FormAsync(
            Options + "\nakka.persistence.journal.files.file-size = 8MiB",
            "a"
        );
        await cluster.PutAsync("a", "secret", Secret);
        await cluster.FillAsync("a", "k", 30);
        await cluster.LogsAsync("a", "snapshot written");
        await cluster.StopAsync("a");
        Flip(cluster, "a");

        using var log = OfflineLog.Read(cluster.DirectoryOf("a"), long.MaxValue);
        using var backup = log.Export(cluster.End);

        Assert.Null(log.Loss);
        Assert.Contains(Secret, string.Concat(backup.Chunks().Select(Commands.Text)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_scrub_replaces_a_damaged_snapshot()
    {
        await using var cluster = await FormAsync(["a"]);
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"], options: "snapshot-count = 100000");
        await cluster.ReadyAsync("a");
        var snapshots = DiskDamage.Snapshots(cluster.DirectoryOf("a"));
        var written = CountSnapshots();
        Assert.All(snapshots, snapshot => FlipByte(snapshot, at: 100));

        await cluster.LogsAsync("a", "fails its checksum after byte 0");
        await cluster.EventuallyAsync("a new snapshot", () => CountSnapshots() > written);
        await cluster.StopAsync("a");
        cluster.Start("a", ["a"]);
        await cluster.ReadyAsync("a");
        Assert.Equal(Secret, await cluster.GetAsync("a", "secret"));

        int CountSnapshots() =>
            cluster.LogOf("a").Count(line => line.Contains("snapshot written", StringComparison.Ordinal));
    }

    /// <summary>Forms a cluster whose journals no longer have the secret.</summary>
    private static async Task<InProcessCluster> FormAsync(string[] names)
    {
        var cluster = await InProcessCluster.FormAsync(Options, names);
        await cluster.PutAsync("a", "secret", Secret);
        for (var key = 0; names.Any(name => FindFiles(cluster, name, Secret, "journal").Count > 0); key++)
        {
            Assert.InRange(key, 0, 2_000);
            await cluster.PutAsync("a", $"k{key}", new string('v', 200));
        }

        return cluster;
    }

    private static void AssertRepaired(InProcessCluster cluster, string name)
    {
        var storage = cluster[name].Status.Observe().Own.Storage;
        Assert.Equal((1, 0), (storage.RepairedValues, storage.DamagedValues));
        Assert.Empty(Directory.GetDirectories(cluster.DirectoryOf(name), "*damaged*"));
    }

    private static List<string> FindFiles(
        InProcessCluster cluster,
        string name,
        string text,
        string folder = "values"
    ) =>
        [
            .. Directory
                .GetFiles(Path.Combine(cluster.DirectoryOf(name), folder))
                .Where(file => IndexOf(file, text) >= 0),
        ];

    private static int IndexOf(string file, string text)
    {
        try
        {
            using var reader = new StreamReader(Open(file), Encoding.Latin1, detectEncodingFromByteOrderMarks: false);
            return reader.ReadToEnd().IndexOf(text, StringComparison.Ordinal);
        }
        catch (FileNotFoundException)
        {
            // The running member has deleted or renamed it.
            return -1;
        }
    }

    private static FileStream Open(string file) =>
        File.Open(file, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);

    private static void Flip(InProcessCluster cluster, string name)
    {
        var file = Assert.Single(FindFiles(cluster, name, Secret));
        FlipByte(file, IndexOf(file, Secret));
    }

    private static void FlipByte(string file, int at)
    {
        using var stream = Open(file);
        stream.Position = at;
        var flipped = (byte)(stream.ReadByte() ^ 1);
        stream.Position = at;
        stream.WriteByte(flipped);
    }
}
