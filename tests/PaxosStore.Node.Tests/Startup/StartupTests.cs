using PaxosStore.Kv;
using PaxosStore.Node.Tests.MultiNode;

namespace PaxosStore.Node.Tests.Startup;

/// <summary>Startup never destroys existing data or replaces it with an empty cluster.</summary>
public sealed class StartupTests : IAsyncLifetime, IAsyncDisposable
{
    private readonly Fleet _fleet = new("snapshot-count = 200, heartbeat-interval = 50ms, election-timeout = 300ms");

    private string Home => _fleet.DirectoryOf("a");

    private SqlStorage Database => new("SQLite.MS", $"Data Source={_fleet.DirectoryOf("shared.db")}");

    public Task InitializeAsync() => Task.CompletedTask;

    public ValueTask DisposeAsync() => _fleet.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    [Fact]
    public async Task A_rollback_keeps_the_snapshots_that_it_does_not_understand()
    {
        await StartAsync();
        await _fleet.FillUntilCutAsync("a");
        await _fleet.StopAsync("a");
        Array.ForEach(DiskDamage.Snapshots(Home), DiskDamage.MakeNewer);
        await RefusedAsync("the version that wrote it");
    }

    [Fact]
    public async Task A_lone_node_with_a_flipped_journal_bit_never_comes_back_empty()
    {
        await StartAsync();
        await _fleet.FillAsync("a", "k", 100);
        await _fleet.StopAsync("a");
        DiskDamage.Flip(DiskDamage.Segments(Home)[1]);
        await RefusedAsync("paxosctl snapshot restore");
    }

    [Theory]
    [InlineData("member/snap/db", "paxosctl snapshot restore {0} --data-dir")]
    [InlineData("n1/identity", "--data-dir {0}/n1")]
    [InlineData("default.etcd/member/snap/db", "--data-dir {0}/default.etcd")]
    [InlineData("snap/db", "the data of etcd")]
    [InlineData("raft/raft.db", "Consul")]
    [InlineData("version-2/log.1", "ZooKeeper")]
    [InlineData("journal.damaged-1/0000000000000001.log", "'identity' is missing")]
    [InlineData("restore.snapshot", "'paxosctl snapshot restore' again")]
    [InlineData("restore.json", "'paxosctl snapshot restore' again")]
    [InlineData("recover.json", "on another member")]
    public async Task A_directory_with_any_data_founds_no_cluster(string file, string step)
    {
        var path = Path.Combine(Home, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllTextAsync(path, "data");
        await RefusedAsync(step.Replace("{0}", Home, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("[]")]
    [InlineData("""{"revisionBump":"x"}""")]
    [InlineData("""{"revisionBump":-1}""")]
    public async Task An_unreadable_request_to_restore_is_refused(string request)
    {
        await StartAsync();
        await RestoreAsync(request);
        await RefusedAsync("'paxosctl snapshot restore' again");
    }

    [Fact]
    public async Task A_new_file_system_is_no_data()
    {
        Directory.CreateDirectory(Path.Combine(Home, "lost+found"));
        await StartAsync();
    }

    [Fact]
    public async Task A_founder_restarts_without_its_initial_flags()
    {
        string[] names = ["a", "b", "c"];
        foreach (var name in names)
        {
            _fleet.Start(name, names);
        }

        foreach (var name in names)
        {
            await _fleet.ReadyAsync(name);
        }

        await _fleet.PutAsync("a", "k", "1");
        await _fleet.StopAsync("a");

        await StartAsync(_ => TestNode.Settings($"name = a, data-dir = \"{Home}\", initial-cluster-token = other"));

        Assert.Equal("1", _fleet.Local("a", "k"));
        Assert.Equal(_fleet["b"].Store.Status.ClusterId, _fleet["a"].Store.Status.ClusterId);
        Assert.Contains(_fleet.LogOf("a"), line => line.Contains("the flags differ", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_restore_with_the_old_flags_makes_a_new_cluster_id()
    {
        var old = await StartAsync();
        await RestoreAsync();
        var restored = await StartAsync();
        Assert.NotEqual(old.ClusterId, restored.ClusterId);
        Assert.Equal(restored.ClusterId, (await StartAsync()).ClusterId);
    }

    [Theory]
    [InlineData("restore")]
    [InlineData("recover")]
    public async Task The_term_grows_with_every_election_in_a_cluster_from_old_data(string command)
    {
        var terms = new List<ulong>();
        for (var i = 0; i < 2; i++)
        {
            terms.Add((await StartAsync()).Term);
        }

        if (command == "restore")
        {
            await RestoreAsync();
        }
        else
        {
            await RequestRecoveryAsync();
        }

        for (var i = 0; i < 2; i++)
        {
            terms.Add((await StartAsync()).Term);
        }

        Assert.Equal(terms.Distinct().Order(), terms);
    }

    [Theory]
    [InlineData(false, "--storage files")]
    [InlineData(true, "--storage sql")]
    public async Task Another_kind_of_storage_is_refused(bool beginsWithSql, string step)
    {
        await StartAsync(settings => settings with { Sql = beginsWithSql ? Database : null });
        await RefusedAsync(step, settings => settings with { Sql = beginsWithSql ? null : Database });
    }

    [Fact]
    public async Task A_new_directory_does_not_take_the_journal_of_another_node_from_the_database()
    {
        await StartAsync(settings => settings with { Sql = Database });
        var other = _fleet.DirectoryOf("other");
        await RefusedAsync("--data-dir", settings =>
            settings with
            {
                Sql = Database,
                Name = "other",
                DataDirectory = other,
            }
        );
        Assert.False(Directory.Exists(other));
    }

    [Fact]
    public async Task Another_database_is_refused()
    {
        await StartAsync(settings => settings with { Sql = Database });
        var empty = Database with { Connection = Database.Connection + "2" };
        await RefusedAsync("--storage-connection", settings => settings with { Sql = empty });
    }

    [Fact]
    public async Task A_member_with_a_database_recovers()
    {
        var old = await StartAsync(settings => settings with { Sql = Database });
        await _fleet.PutAsync("a", "k", "1");
        await RequestRecoveryAsync();
        for (var i = 0; i < 2; i++)
        {
            Assert.NotEqual(old.ClusterId, (await StartAsync(settings => settings with { Sql = Database })).ClusterId);
            Assert.Equal("1", _fleet.Local("a", "k"));
        }
    }

    [Fact]
    public async Task Recovery_saves_a_lone_node_without_its_identity_file_and_keeps_the_old_files()
    {
        await StartAsync();
        var count = await _fleet.FillUntilCutAsync("a");
        await RequestRecoveryAsync();
        File.Delete(Path.Combine(Home, "identity"));
        var old = DiskDamage.Segments(Home).Concat(DiskDamage.Snapshots(Home)).Select(DiskDamage.Hash).ToHashSet();

        await StartAsync();

        for (var i = 0; i < count; i++)
        {
            Assert.Equal($"{i}", _fleet.Local("a", $"k{i}"));
        }

        await _fleet.FillUntilCutAsync("a");
        await _fleet.StopAsync("a");
        Assert.Superset(
            old,
            Directory.GetFiles(Home, "*", SearchOption.AllDirectories).Select(DiskDamage.Hash).ToHashSet()
        );
    }

    [Fact]
    public async Task After_a_clean_stop_a_lost_last_write_is_not_taken_for_a_torn_one()
    {
        await StartAsync();
        await _fleet.PutAsync("a", "the-last-key", "1");
        await _fleet.StopAsync("a");
        var file = DiskDamage.Segments(Home)[^1];
        var bytes = await File.ReadAllBytesAsync(file);
        bytes.AsSpan(bytes.AsSpan().IndexOf("the-last-key"u8)).Clear();
        await File.WriteAllBytesAsync(file, bytes);
        await RefusedAsync("is damaged");
    }

    [SkippableFact]
    public async Task Only_the_owner_can_read_the_data()
    {
        if (OperatingSystem.IsWindows())
        {
            throw new SkipException("Windows has no file modes");
        }

        await StartAsync();
        await _fleet.FillUntilCutAsync("a");
        await _fleet.StopAsync("a");
        foreach (var path in Directory.GetFileSystemEntries(Home, "*", SearchOption.AllDirectories).Append(Home))
        {
            var mode = Convert.ToString((int)File.GetUnixFileMode(path), 8);
            Assert.Equal((path, Directory.Exists(path) ? "700" : "600"), (path, mode));
        }
    }

    private async Task<StoreStatus> StartAsync(Func<NodeSettings, NodeSettings>? adjust = null)
    {
        await _fleet.StopAsync("a");
        var node = _fleet.Start("a", ["a"], adjust: adjust);
        await _fleet.ReadyAsync("a");
        await _fleet.PutAsync("a", "started", "1");
        return node.Store.Status;
    }

    private async Task RefusedAsync(string step, Func<NodeSettings, NodeSettings>? adjust = null)
    {
        await _fleet.StopAsync("a");
        var reason = await DiskDamage.AssertRefusedAsync(Home, () => _fleet.Start("a", ["a"], adjust: adjust));
        Assert.Contains(step, reason, StringComparison.Ordinal);
    }

    private async Task RequestRecoveryAsync()
    {
        await _fleet.StopAsync("a");
        await File.WriteAllTextAsync(Path.Combine(Home, "recover.json"), "{}");
    }

    /// <summary>
    /// Backs up the running node, then replaces its data directory as <c>paxosctl snapshot restore</c> does.
    /// </summary>
    private async Task RestoreAsync(string request = """{"revisionBump":1000}""")
    {
        using var backup = _fleet["a"].Admin.OpenBackup();
        var bytes = backup.Pieces().SelectMany(piece => piece.ToArray()).ToArray();
        await _fleet.StopAsync("a");
        _fleet.Wipe("a");
        Directory.CreateDirectory(Home);
        await File.WriteAllBytesAsync(Path.Combine(Home, "restore.snapshot"), bytes);
        await File.WriteAllTextAsync(Path.Combine(Home, "restore.json"), request);
    }
}
