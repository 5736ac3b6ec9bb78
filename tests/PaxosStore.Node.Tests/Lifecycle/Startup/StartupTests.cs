using System.Net;
using System.Net.Sockets;
using PaxosStore.Kv;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Sql;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Lifecycle.Startup;

/// <summary>Startup never destroys existing data or replaces it with an empty cluster.</summary>
public sealed class StartupTests : IAsyncLifetime, IAsyncDisposable
{
    private readonly InProcessCluster _cluster = new(
        "snapshot-count = 200, heartbeat-interval = 50ms, election-timeout = 300ms"
    );

    private string Home => _cluster.DirectoryOf("a");

    private SqlStorage Database => new("SQLite.MS", $"Data Source={_cluster.DirectoryOf("shared.db")}");

    public Task InitializeAsync() => Task.CompletedTask;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_downgrade_preserves_snapshots_in_a_newer_format()
    {
        await StartAsync();
        await _cluster.FillUntilTruncatedAsync("a");
        await _cluster.StopAsync("a");
        Array.ForEach(DiskDamage.Snapshots(Home), DiskDamage.MakeNewer);
        await RefusedAsync("the version that wrote it");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_that_never_received_data_cannot_recover_as_a_new_cluster()
    {
        await StartAsync();
        await _cluster.StopAsync("a");

        using var log = OfflineLog.Read(Home, through: 0);

        Assert.Equal("it has never received the cluster's data", log.FindObstacleToRecovery());
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void A_damaged_former_sole_member_replaces_itself_if_it_has_a_sign_of_peers(bool hasPeers, bool hasBegun)
    {
        var member = new MemberIdentity(ClusterId: 1, new(1), DirectoryId: 1);
        var identity = new DirectoryIdentity(member, "a", Consensus.LogBase.Initial(new([member.Self])))
        {
            Extent = new JournalExtent { LastWrite = 1 },
        };
        var disk = new DiskFacts
        {
            Identity = identity,
            Joining = hasBegun ? new JoiningDirectory(2) : null,
            WasUsed = true,
            HasSnapshotFiles = true,
        };

        var outcome = StartDecision.Decide(disk, new StartFlags("data", identity) { HasPeers = hasPeers });

        Assert.Equal(StartAction.Join, Assert.IsType<StartPlan>(outcome).Action);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_journal_that_is_much_longer_than_the_memory_is_replayed(bool isInDatabase, bool recovers)
    {
        await StartAsync(Adjust);
        await _cluster.FillAsync("a", "k", 120);
        var before = _cluster["a"].Store.View;
        await (recovers ? RequestRecoveryAsync(Database) : Task.CompletedTask);

        await StartAsync(Adjust);

        Assert.All(Enumerable.Range(0, 120), i => Assert.Equal($"{i}", _cluster.Local("a", $"k{i}")));
        Assert.InRange(
            _cluster["a"].Store.View.Revision,
            before.Revision + 1,
            recovers ? long.MaxValue : before.Revision + 1
        );

        MemberSettings Adjust(MemberSettings settings) =>
            settings with
            {
                Sql = isInDatabase ? Database : null,
                Paxos = settings.Paxos with { LogMemoryBytes = 2_000 },
            };
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_reports_failed_snapshots_and_repeats_them_without_another_write()
    {
        await StartAsync();
        var obstacle = Path.Combine(Home, "snapshots");
        await File.WriteAllTextAsync(obstacle, "not a directory");
        await _cluster.FillAsync("a", "k", 200);
        await _cluster.EventuallyAsync("a snapshot fails", () =>
            _cluster["a"].Status.Observe().Own.Storage.SnapshotError is not null
        );

        File.Delete(obstacle);

        await _cluster.EventuallyAsync("a snapshot succeeds", () =>
            _cluster["a"].Status.Observe().Own.Storage.SnapshotError is null
        );
        Assert.Single(DiskDamage.Snapshots(Home));
    }

    [Fact]
    public async Task A_single_member_with_a_corrupt_journal_never_starts_empty()
    {
        await StartAsync();
        await _cluster.FillAsync("a", "k", 100);
        await _cluster.StopAsync("a");
        DiskDamage.Flip(DiskDamage.Segments(Home)[1]);
        await RefusedAsync("paxosctl offline restore");
    }

    [Theory]
    [InlineData("member/snap/db", "paxosctl offline restore {0} --data-dir")]
    [InlineData("n1/identity", "--data-dir {0}/n1")]
    [InlineData("default.etcd/member/snap/db", "--data-dir {0}/default.etcd")]
    [InlineData("snap/db", "the data of etcd")]
    [InlineData("raft/raft.db", "Consul")]
    [InlineData("version-2/log.1", "ZooKeeper")]
    [InlineData("journal.damaged-1/0000000000000001.votes", "'identity' is missing")]
    [InlineData("restore.snapshot", "'paxosctl offline restore' again")]
    [InlineData("restore.json", "'paxosctl offline restore' again")]
    public async Task A_directory_with_existing_data_does_not_bootstrap_a_cluster(string file, string step)
    {
        var path = Path.Combine(Home, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllTextAsync(path, """{"revisionBump":null}""");
        await RefusedAsync(step.Replace("{0}", Home, StringComparison.Ordinal));
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData("{}")]
    [InlineData("[]")]
    [InlineData("""{"revisionBump":"x"}""")]
    [InlineData("""{"revisionBump":-1}""")]
    public async Task An_invalid_restore_request_is_rejected(string request)
    {
        await StartAsync();
        await RestoreAsync(request);
        await RefusedAsync("'paxosctl offline restore' again");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_that_joins_does_not_restore_a_cluster_of_its_own()
    {
        await StartAsync();
        await RestoreAsync();
        await RefusedAsync("a cluster of its own", settings => settings with { ClusterState = ClusterState.Existing });
    }

    [Theory]
    [InlineData(true, false, true)]
    [InlineData(false, true, true)]
    [InlineData(false, false, false)]
    public void An_empty_directory_bootstraps_by_its_flags_or_on_request(
        bool autoBootstrap,
        bool isRequested,
        bool bootstraps
    )
    {
        var member = new MemberIdentity(ClusterId: 0, new(1), DirectoryId: 1);
        var initialMember = new DirectoryIdentity(member, "a", Consensus.LogBase.Initial(new([member.Self])));
        var flags = new StartFlags("data", initialMember) { BootstrapDigest = 5, AutoBootstrap = autoBootstrap };

        // An earlier start may have waited as an initial member, before its request was withdrawn.
        var disk = new DiskFacts
        {
            BootstrapRequested = isRequested,
            Joining = new JoiningDirectory(2, BootstrapDigest: 5),
        };

        Assert.All([flags, flags with { HasPeers = true }], given =>
        {
            var plan = Assert.IsType<StartPlan>(StartDecision.Decide(disk, given));
            Assert.Equal(
                (bootstraps, !bootstraps),
                (plan.Joining!.BootstrapDigest is not null, plan.LacksBootstrapRequest)
            );
        });
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_request_to_bootstrap_is_used_once()
    {
        RequestBootstrap();
        await StartAsync(Installed);
        await _cluster.StopAsync("a");
        Assert.False(File.Exists(Path.Combine(Home, "bootstrap.json")));

        // A crash may leave the request beside the identity.
        RequestBootstrap();
        _cluster.Start("a", ["a"], adjust: Installed);
        await _cluster.ReadyAsync("a");
        Assert.Equal("1", _cluster.Local("a", "started"));
        Assert.False(File.Exists(Path.Combine(Home, "bootstrap.json")));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_restore_and_a_recovery_need_no_request_to_bootstrap()
    {
        var first = await StartAsync();
        await RestoreAsync();
        var restored = await StartAsync(Installed);
        await RequestRecoveryAsync();
        var recovered = await StartAsync(Installed);

        Assert.Distinct([first.ClusterId, restored.ClusterId, recovered.ClusterId]);
    }

    [Fact]
    public async Task A_member_that_joins_refuses_a_request_to_bootstrap()
    {
        RequestBootstrap();
        await RefusedAsync("delete bootstrap.json", settings => settings with { ClusterState = ClusterState.Existing });
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_lost_and_found_directory_does_not_count_as_data()
    {
        Directory.CreateDirectory(Path.Combine(Home, "lost+found"));
        await StartAsync();
    }

    [Fact]
    public async Task An_initial_member_restarts_without_its_initial_flags()
    {
        string[] names = ["a", "b", "c"];
        foreach (var name in names)
        {
            _cluster.Start(name, names);
        }

        foreach (var name in names)
        {
            await _cluster.ReadyAsync(name);
        }

        await _cluster.PutAsync("a", "k", "1");
        await _cluster.StopAsync("a");

        await StartAsync(_ => TestMember.Settings($"name = a, data-dir = \"{Home}\", initial-cluster-token = other"));

        Assert.Equal("1", _cluster.Local("a", "k"));
        Assert.Equal(_cluster["b"].Store.Status.ClusterId, _cluster["a"].Store.Status.ClusterId);
        Assert.Contains(_cluster.LogOf("a"), line => line.Contains("the flags differ", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_restore_with_the_old_flags_makes_a_new_cluster_id()
    {
        var old = await StartAsync();
        await RestoreAsync();
        var restored = await StartAsync();
        Assert.NotEqual(old.ClusterId, restored.ClusterId);
        Assert.Equal(restored.ClusterId, (await StartAsync()).ClusterId);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData("restore")]
    [InlineData("recover")]
    public async Task The_term_keeps_increasing_after_a_restore_or_recovery(string command)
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

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_recovery_adds_the_requested_bump()
    {
        await StartAsync();
        var revision = _cluster["a"].Store.View.Revision;
        await RequestRecoveryAsync(revisionBump: 500);
        await StartAsync();

        // The start has written one key.
        Assert.Equal(revision + 501, _cluster["a"].Store.View.Revision);
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(false, "without --storage-connection")]
    [InlineData(true, "with --storage-connection")]
    public async Task Changing_the_storage_type_is_rejected(bool beginsWithSql, string step)
    {
        await StartAsync(settings => settings with { Sql = beginsWithSql ? Database : null });
        await RefusedAsync(step, settings => settings with { Sql = beginsWithSql ? null : Database });
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_new_member_does_not_adopt_the_sql_journal_of_another_member()
    {
        await StartAsync(settings => settings with { Sql = Database });
        var other = _cluster.DirectoryOf("other");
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
    [Trait("Suite", "Long")]
    public async Task A_restored_member_that_lost_its_directory_bootstraps_no_cluster_beside_its_sql_journal()
    {
        await StartAsync();
        await RestoreAsync();
        await StartAsync(settings => settings with { Sql = Database });
        await RefusedAsync("--data-dir", settings =>
            settings with
            {
                Sql = Database,
                DataDirectory = _cluster.DirectoryOf("empty"),
            }
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_peer_port_in_use_fails_the_start_instead_of_hanging()
    {
        using (var occupant = new TcpListener(IPAddress.Loopback, new Uri(_cluster.PeerUrl("a")).Port))
        {
            occupant.Start();
            var start = Task.Run(() => _cluster.Start("a", ["a"])).WaitAsync(TimeSpan.FromSeconds(30));

            var error = await Assert.ThrowsAsync<MemberStartupException>(() => start);
            Assert.Contains("can't listen for peers", error.Message, StringComparison.Ordinal);
        }

        await StartAsync();
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Changing_the_database_is_rejected()
    {
        await StartAsync(settings => settings with { Sql = Database });
        var empty = Database with { Connection = Database.Connection + "2" };
        await RefusedAsync("--storage-connection", settings => settings with { Sql = empty });
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_member_with_a_database_recovers(bool hasLostIdentity)
    {
        var old = await StartAsync(settings => settings with { Sql = Database });
        await _cluster.PutAsync("a", "k", "1");
        await _cluster.StopAsync("a");
        File.Delete(Path.Combine(Home, hasLostIdentity ? "identity" : "nothing"));
        await RequestRecoveryAsync(Database);
        for (var i = 0; i < 2; i++)
        {
            Assert.NotEqual(old.ClusterId, (await StartAsync(settings => settings with { Sql = Database })).ClusterId);
            Assert.Equal("1", _cluster.Local("a", "k"));
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Recovery_works_without_an_identity_file_and_changes_no_old_file()
    {
        await StartAsync();
        var count = await _cluster.FillUntilTruncatedAsync("a");
        await _cluster.StopAsync("a");
        File.Delete(Path.Combine(Home, "identity"));
        var old = DataFiles.HashFiles(Home);

        var kept = await RequestRecoveryAsync();
        await StartAsync();

        for (var i = 0; i < count; i++)
        {
            Assert.Equal($"{i}", _cluster.Local("a", $"k{i}"));
        }

        Assert.Equal(old, DataFiles.HashFiles(kept));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_lost_write_after_a_clean_shutdown_is_not_treated_as_a_torn_write()
    {
        await StartAsync();
        await _cluster.PutAsync("a", "the-last-key", "1");
        await _cluster.StopAsync("a");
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
        await _cluster.FillUntilTruncatedAsync("a");
        await _cluster.StopAsync("a");
        foreach (var path in Directory.GetFileSystemEntries(Home, "*", SearchOption.AllDirectories).Append(Home))
        {
            var mode = Convert.ToString((int)File.GetUnixFileMode(path), 8);
            Assert.Equal((path, Directory.Exists(path) ? "700" : "600"), (path, mode));
        }
    }

    private static MemberSettings Installed(MemberSettings settings) => settings with { AutoBootstrap = false };

    private void RequestBootstrap() => _cluster.RequestBootstrap("a");

    private async Task<StoreStatus> StartAsync(Func<MemberSettings, MemberSettings>? adjust = null)
    {
        await _cluster.StopAsync("a");
        var member = _cluster.Start("a", ["a"], adjust: adjust);
        await _cluster.ReadyAsync("a");
        await _cluster.PutAsync("a", "started", "1");
        return member.Store.Status;
    }

    private async Task RefusedAsync(string step, Func<MemberSettings, MemberSettings>? adjust = null)
    {
        await _cluster.StopAsync("a");
        var reason = await DiskDamage.AssertRefusedAsync(Home, () => _cluster.Start("a", ["a"], adjust: adjust));
        Assert.Contains(step, reason, StringComparison.Ordinal);
    }

    private async Task<string> RequestRecoveryAsync(IJournalDatabase? sql = null, long? revisionBump = null)
    {
        await _cluster.StopAsync("a");
        return await _cluster.RequestRecoveryAsync("a", sql, revisionBump);
    }

    /// <summary>
    /// Backs up the running member, then replaces its data directory as <c>paxosctl offline restore</c> does.
    /// </summary>
    private async Task RestoreAsync(string request = """{"revisionBump":1000}""")
    {
        using var backup = _cluster["a"].Admin.OpenBackup();
        var bytes = backup.Chunks().SelectMany(piece => piece.ToArray()).ToArray();
        await _cluster.StopAsync("a");
        _cluster.Wipe("a");
        Directory.CreateDirectory(Home);
        await File.WriteAllBytesAsync(Path.Combine(Home, "restore.snapshot"), bytes);
        await File.WriteAllTextAsync(Path.Combine(Home, "restore.json"), request);
    }
}
