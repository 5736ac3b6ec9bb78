using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Net;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Restores into a running store that serves all APIs.</summary>
public sealed class RestoreTests : IAsyncLifetime, IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly TemporaryFolder _folder = new();
    private readonly HttpClient _http = new();
    private ConsulHost _consul = null!;
    private ApiHost _api = null!;

    private string Backup => _folder.At("backup");

    public async Task InitializeAsync()
    {
        _consul = await ConsulHost.StartAsync();
        _api = await ApiHost.StartAsync(store: _consul.Store);
        _http.BaseAddress = new Uri(_consul.Address, "/v1/");
        (await Run.Async(_api, "put", "consul/key", "saved")).AssertSuccess();
        await RegisterAsync("saved");
        (await Run.Async(_api, "snapshot", "save", Backup)).AssertSuccess();
        (await Run.Async(_api, "put", "consul/key", "present")).AssertSuccess();
    }

    public async Task DisposeAsync()
    {
        await _api.DisposeAsync();
        await _consul.DisposeAsync();
    }

    public void Dispose()
    {
        _http.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public async Task A_restore_asks_and_saves_the_way_back()
    {
        string[] arguments = [Run.GetEndpoints(_api), "restore", Backup, "--save-to", _folder.At("before")];

        (await Run.Async(arguments)).AssertFailure(Ctl.Usage, "add --yes");
        (await Run.WithAsync([], "no", arguments)).AssertFailure(Ctl.Failure, "no changes were made");
        Assert.Matches("keys +1 +1\n", (await Run.Async([.. arguments, "--dry-run"])).AssertSuccess().Error);
        Assert.Equal("present", await ReadAsync());

        (await Run.WithAsync([], "yes", arguments)).AssertSuccess();
        Assert.Equal("saved", await ReadAsync());

        (await Run.Async([.. arguments, "--yes"])).AssertFailure(Ctl.Usage, "exists; choose a new file");
        (await Run.Async(_api, "restore", _folder.At("before"), "--yes", "--no-save")).AssertSuccess();
        Assert.Equal("present", await ReadAsync());
    }

    [Fact]
    public async Task The_preview_shows_no_loss_of_the_keys_that_have_a_lease()
    {
        var lease = await _api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 });
        await _api.Client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("lock"), Lease = lease.ID });

        var run = (await Run.Async(_api, "restore", Backup, "--yes", "--no-save")).AssertSuccess();

        Assert.Matches("keys +2 +1 of the backup, and those of the kept leases\n", run.Error);
        Assert.Equal(2, _api.Store.View.CountKeys(KeySpace.User));
    }

    [Theory]
    [InlineData("restore")]
    [InlineData("revert")]
    public async Task Keys_that_expire_come_back_and_those_that_do_not_are_counted(string command)
    {
        var file = _folder.At("expiring");
        var origin = new BackupOrigin(Generation.First(_api.Store.Status.ClusterId, unixMs: 1), []);
        _api.Store.Backup = () => _api.Store.OpenBackup(origin);
        string[] arguments = command == "restore" ? [command, file, "--no-save"] : [command, "app/", "--to", file];
        (await Run.Async(_api, "put", "app/invite", "saved", "--ttl", "86400")).AssertSuccess();
        (await Run.Async(_api, "put", "app/config", "saved")).AssertSuccess();
        (await Run.Async(_api, "snapshot", "save", file)).AssertSuccess();
        (await Run.Async(_api, "del", "app/invite")).AssertSuccess();
        (await Run.Async(_api, "put", "app/config", "present", "--ttl", "3600")).AssertSuccess();

        var preview = (await Run.Async(_api, [.. arguments, "--dry-run", "-w", "json"])).AssertSuccess();
        var result = (await Run.Async(_api, [.. arguments, "--yes"])).AssertSuccess();

        Assert.Matches("\"left_out\": ?{\\s*\"held\": ?1\\s*}", preview.Output);
        Assert.Contains("leaving out: 1 key whose place", result.Error, StringComparison.Ordinal);
        Assert.EndsWith(", without 1 key", result.Output.Trim(), StringComparison.Ordinal);
        Assert.Equal("saved", (await Run.Async(_api, "get", "app/invite")).AssertSuccess().Output.Trim());
        Assert.Equal("present", (await Run.Async(_api, "get", "app/config")).AssertSuccess().Output.Trim());
    }

    [Fact]
    public async Task The_dry_run_says_when_the_backup_may_not_fit_beside_the_leased_keys()
    {
        var settings = new PublishedSettings(FeatureLevel.Latest, FeatureLevel.Latest, 8 << 20, Retention.Default);
        await ExecuteAsync(new PublishSettingsCommand(1, settings));
        await ExecuteAsync(new ConfigureCommand([1]));
        var file = _folder.At("large");
        await FillAsync("old", lease: 0);
        (await Run.Async(_api, "snapshot", "save", file)).AssertSuccess();
        (await Run.Async(_api, "del", "old", "--prefix", "--yes")).AssertSuccess();
        Assert.Contains("can be restored", await DryRunAsync(), StringComparison.Ordinal);

        await FillAsync("new", (await _api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { TTL = 3_600 })).ID);

        Assert.Contains("may not fit", await DryRunAsync(), StringComparison.Ordinal);
        (await Run.Async(_api, "restore", file, "--yes", "--no-save")).AssertFailure(Ctl.Failure, "data is unchanged");

        async Task<string> DryRunAsync() =>
            (await Run.Async(_api, "restore", file, "--dry-run")).AssertSuccess().Output;

        async Task FillAsync(string prefix, long lease)
        {
            for (var i = 0; i < 15; i++)
            {
                var (key, value) = (ByteString.CopyFromUtf8($"{prefix}{i}"), ByteString.CopyFrom(new byte[500_000]));
                await _api.Client.Kv.PutAsync(
                    new PutRequest
                    {
                        Key = key,
                        Value = value,
                        Lease = lease,
                    }
                );
            }
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_backup_comes_from_a_member_that_is_current_or_with_a_warning()
    {
        await using var stale = await ApiHost.StartAsync();
        stale.Store.Fault = new KvException(KvErrorCode.Timeout);
        var both = $"{Run.GetEndpoints(stale)},{Run.GetEndpoints(_api).Split('=')[1]}";

        var current = await Run.Async(both, "--timeout=5", "snapshot", "save", _folder.At("current"));
        var doubtful = await Run.Async(stale, "--timeout=5", "snapshot", "save", _folder.At("doubtful"));

        Assert.Contains(
            $"revision {_api.Store.View.Revision},",
            current.AssertSuccess().Output,
            StringComparison.Ordinal
        );
        Assert.Contains("may lack acknowledged writes", doubtful.AssertSuccess().Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_restore_brings_no_event_back()
    {
        using var fired = await _http.PutAsync(new Uri("event/fire/deploy", UriKind.Relative), null);
        fired.EnsureSuccessStatusCode();
        (await Run.Async(_api, "snapshot", "save", _folder.At("fired"))).AssertSuccess();

        (await Run.Async(_api, "restore", _folder.At("fired"), "--yes", "--no-save")).AssertSuccess();

        using var http = new HttpClient { BaseAddress = _http.BaseAddress };
        Assert.Equal("[]", (await http.GetStringAsync(new Uri("event/list", UriKind.Relative))).Trim());
    }

    [Fact]
    public async Task A_restore_closes_the_connections_of_all_apis_and_their_clients_read_again()
    {
        await using var zooKeeper = await ZooKeeperHost.StartAsync(_consul.Store);
        using var znodes = await ZkClient.ConnectAsync(zooKeeper.Port);
        await znodes.DoAsync(ZkRequest.Create("/a"), ZkRequest.GetData("/a", watch: true));
        await RegisterAsync("present");
        using var services = await _http.GetAsync("catalog/services");
        var blocking = $"catalog/services?index={IndexOf(services)}&wait=10m";
        var waiting = _http.GetStringAsync(blocking);
        using var watch = _api.Client.Watch.Watch();
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8("other") } }
        );
        await watch.ResponseStream.MoveNext(default);

        (await Run.Async(_api, "restore", Backup, "--yes", "--no-save")).AssertSuccess();

        // Patroni before 4.0.7 ignores the watch's cancellation, and reads again only when its stream breaks.
        await Assert.ThrowsAsync<RpcException>(() =>
            watch.ResponseStream.ReadAllAsync().CountAsync().AsTask().WaitAsync(Limit)
        );
        await Task.WhenAny(waiting).WaitAsync(Limit);
        using var reconnected = new HttpClient { BaseAddress = _http.BaseAddress };
        using var late = await reconnected.GetAsync(blocking);
        Assert.DoesNotContain("present", await late.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.True(IndexOf(late) > IndexOf(services));
        Assert.Null(await znodes.ReceiveAsync());
    }

    [Fact]
    public async Task A_ZooKeeper_session_outlives_a_restore_and_its_watches_fire()
    {
        await using var zooKeeper = await ZooKeeperHost.StartAsync(_consul.Store);
        using var znodes = await ZkClient.ConnectAsync(zooKeeper.Port);
        await znodes.DoAsync(ZkRequest.Create("/a"), ZkRequest.Create("/a/saved"));
        (await Run.Async(_api, "snapshot", "save", Backup)).AssertSuccess();
        await znodes.DoAsync(ZkRequest.Delete("/a/saved"));

        (await Run.Async(_api, "restore", Backup, "--yes", "--no-save")).AssertSuccess();

        using var resumed = await ZkClient.ConnectAsync(zooKeeper.Port, resume: znodes.Session);
        Assert.Equal(znodes.Session.Id, resumed.Session.Id);
        await resumed.AskAsync(ZkRequest.SetWatches(znodes.LastZxid, [], [], ["/a"]));
        Assert.Equal([new ZkEvent(ZkEventType.ChildrenChanged, "/a")], resumed.TakeEvents());
    }

    [Fact]
    public async Task The_index_of_a_restored_key_passes_a_check_and_set()
    {
        (await Run.Async(_api, "restore", Backup, "--yes", "--no-save")).AssertSuccess();

        using var http = new HttpClient { BaseAddress = _http.BaseAddress };
        using var read = await http.GetAsync("kv/key");
        using var written = await http.PutAsync($"kv/key?cas={IndexOf(read)}", new StringContent("new"));

        Assert.Equal("true", (await written.Content.ReadAsStringAsync()).Trim());
    }

    [Fact]
    public async Task A_restore_that_exceeds_the_quota_is_refused_before_the_question()
    {
        foreach (var key in (string[])["a", "b", "c", "d"])
        {
            (await Run.PipeAsync(new byte[1_000_000], _api, "put", $"large/{key}")).AssertSuccess();
        }

        (await Run.Async(_api, "snapshot", "save", Backup)).AssertSuccess();
        (await Run.Async(_api, "del", "large/", "--prefix")).AssertSuccess();
        _api.Store.QuotaBytes = 1 << 20;

        (await Run.Async(_api, "restore", Backup)).AssertFailure(Ctl.Failure, "this cluster's quota admits 3 MiB");
    }

    [Theory]
    [InlineData(true, null, 0)]
    [InlineData(false, null, 100_000_000_000)]
    [InlineData(false, 5_000L, 5_000)]
    public async Task A_lock_stays_and_only_another_clusters_backup_makes_the_revision_jump(
        bool isOwn,
        long? bump,
        long minRevision
    )
    {
        var origin = new BackupOrigin(Generation.First(isOwn ? _api.Store.Status.ClusterId : 77, unixMs: 1), []);
        using (var backup = _api.Store.OpenBackup(origin))
        {
            await File.WriteAllBytesAsync(Backup, backup.Chunks().SelectMany(chunk => chunk.ToArray()).ToArray());
        }

        (await Run.Async(_api, "put", "leader", "p1", "--ttl=600")).AssertSuccess();
        string[] flags = bump is null ? [] : [$"--revision-bump={bump}"];

        (await Run.Async(_api, ["restore", Backup, "--yes", "--no-save", .. flags])).AssertSuccess();

        Assert.Contains("p1", (await Run.Async(_api, "get", "leader")).Output, StringComparison.Ordinal);
        Assert.InRange(_api.Store.View.Revision, minRevision, isOwn || bump > 0 ? minRevision + 100 : long.MaxValue);
    }

    [Fact]
    public async Task A_cluster_in_an_upgrade_is_not_restored()
    {
        using var store = new InMemoryKvStore(FeatureLevel.Second);
        await using var member = await ApiHost.StartAsync(store: store);
        (await Run.Async(member, "snapshot", "save", Backup)).AssertSuccess();

        (await Run.Async(member, "restore", Backup, "--yes")).AssertFailure(Ctl.Failure, "Finish the upgrade");
    }

    [Fact]
    public async Task A_deleted_user_returns_only_with_the_flag()
    {
        string[] restore = ["restore", Backup, "--yes", "--no-save", "--user=root:secret"];
        await EnableAuthAsync();
        await ExecuteAsync(new UserAddCommand("gone", "hash"));
        (await Run.Async(_api, "snapshot", "save", Backup, "--user=root:secret")).AssertSuccess();
        await ExecuteAsync(new UserDeleteCommand("gone"));

        Assert.Matches("users +1 +kept", (await Run.Async(_api, restore)).AssertSuccess().Error);
        Assert.Equal(["root"], _api.Store.View.Auth.Users.Keys);

        (await Run.Async(_api, [.. restore, "--restore-users"])).AssertSuccess();
        Assert.Equal(["gone", "root"], _api.Store.View.Auth.Users.Keys);
    }

    [Fact]
    public async Task A_cluster_that_keeps_its_users_needs_the_backups_root_for_Consuls_keys()
    {
        await ExecuteAsync(new ConsulRootCommand("apps/"));
        await EnableAuthAsync();

        var run = await Run.Async(_api, "restore", Backup, "--dry-run", "--user=root:secret");

        run.AssertFailure(Ctl.Failure, "under 'consul/', and the cluster under 'apps/'");
    }

    [Fact]
    public async Task A_restore_opens_no_API_without_its_flag()
    {
        string[] restore = ["restore", "--yes", "--no-save", "--user=root:secret"];
        await EnableAuthAsync();
        (await Run.Async(_api, "snapshot", "save", _folder.At("users"), "--user=root:secret")).AssertSuccess();
        (await Run.Async(_api, "auth", "enable", "--api=consul", "--user=root:secret")).AssertSuccess();

        Assert.Matches("authentication +on +on", (await Run.Async(_api, [.. restore, Backup])).AssertSuccess().Error);
        restore = [.. restore, "--restore-users"];
        (await Run.Async(_api, [.. restore, Backup])).AssertFailure(Ctl.Failure, "add --allow-open-access");
        var kept = (await Run.Async(_api, [.. restore, _folder.At("users")])).AssertSuccess();
        Assert.Matches("Consul API +closed +closed", kept.Error);
        Assert.False(_api.Store.View.Auth.IsOpen(ClientApi.Consul));

        (await Run.Async(_api, [.. restore, Backup, "--allow-open-access"])).AssertSuccess();
        Assert.Equal("saved", await ReadAsync());
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(typeof(RestorePieceCommand))]
    [InlineData(typeof(RestoreCommitCommand))]
    public async Task A_failure_changes_nothing(Type failing)
    {
        var before = _api.Store.View.Used.Bytes;
        _api.Store.BeforeCommand = command =>
        {
            if (command.GetType() == failing)
            {
                throw new KvException(KvErrorCode.Timeout, KvOutcome.Unknown);
            }
        };

        var run = await Run.Async(_api, "restore", Backup, "--yes", "--no-save", "--timeout=5");

        run.AssertFailure(Ctl.Failure, "The cluster's data is unchanged");
        Assert.Equal("present", await ReadAsync());
        Assert.Equal(before, _api.Store.View.Used.Bytes);
    }

    [Fact]
    public async Task A_commit_whose_reply_is_lost_counts_even_if_it_has_replaced_the_user()
    {
        await EnableAuthAsync();
        (await Run.Async(_api, "snapshot", "save", Backup, "--user=root:secret")).AssertSuccess();
        (await Run.Async(_api, "auth", "disable", "--user=root:secret")).AssertSuccess();
        _api.Store.BeforeCommand = command =>
        {
            if (command is RestoreCommitCommand)
            {
                _api.Store.BeforeCommand = null;
                Assert.True(_api.Store.ExecuteAsync(command, default).AsTask().IsCompletedSuccessfully);
                throw new KvException(KvErrorCode.Timeout, KvOutcome.Unknown);
            }
        };

        (await Run.Async(_api, "restore", Backup, "--yes", "--no-save")).AssertSuccess();

        Assert.True(_api.Store.View.Auth.Enabled);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_permission_that_is_revoked_after_the_first_check_does_not_come_back()
    {
        var saved = _folder.At("before");
        var grant = new UserRoleCommand(AuthState.Anonymous, "root", Grant: true) { Caller = Caller.Member };
        await EnableAuthAsync();
        await ExecuteAsync(new ApiSwitchCommand(ClientApi.Consul, Close: true));
        await ExecuteAsync(new AclTokenCommand(AclTokenMode.Create, [], new AclToken("a", "s", "", [], false, 0, 0)));
        await ExecuteAsync(grant);
        (await Run.Async(_api, "snapshot", "save", Backup, "--user=root:secret")).AssertSuccess();
        _api.Store.BeforeRead = () =>
        {
            if (IsBeingSaved(saved))
            {
                _api.Store.BeforeRead = null;
                var revoked = _api.Store.ExecuteAsync(grant with { Grant = false }, default).AsTask();
                Assert.True(revoked.IsCompletedSuccessfully);
            }
        };

        var run = await Run.Async(
            _api,
            "restore",
            Backup,
            "--yes",
            "--save-to",
            saved,
            "--restore-users",
            "--user=root:secret"
        );

        run.AssertFailure(Ctl.Failure, "anonymous token");
        Assert.True(File.Exists(saved));
        Assert.Equal(0UL, _api.Store.View.Cluster.RestoreId);
    }

    /// <summary>The first endpoint is cut off once it is chosen. A read through the second must not count.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_member_that_sends_the_safety_backup_must_catch_up_itself()
    {
        var saved = _folder.At("before");
        await using var other = await ApiHost.StartAsync();
        var both = $"{Run.GetEndpoints(_api)},127.0.0.1:{other.Port}";
        var wasAsked = false;
        _api.Store.BeforeRead = () =>
        {
            if (IsBeingSaved(saved))
            {
                wasAsked = true;
                throw new KvException(KvErrorCode.Timeout);
            }
        };

        var run = await Run.Async(both, "--timeout=5", "restore", Backup, "--yes", "--save-to", saved);

        Assert.True(wasAsked, run.Error);
        Assert.NotEqual(Ctl.Success, run.Code);
        Assert.False(File.Exists(saved));
    }

    [Fact]
    public async Task A_backup_of_a_later_level_is_refused_but_not_called_damaged()
    {
        const int Later = FeatureLevel.Latest + 1;
        await ExecuteAsync(new PublishSettingsCommand(1, new PublishedSettings(Later, Later, 0, default)));
        await ExecuteAsync(new ConfigureCommand([1]));
        using var backup = _api.Store.OpenBackup();
        await File.WriteAllBytesAsync(Backup, backup.Chunks().SelectMany(chunk => chunk.ToArray()).ToArray());

        var run = await Run.Async(_api, "restore", Backup, "--yes", "--no-save");

        run.AssertFailure(Ctl.Failure, $"needs feature level {Later}");
        Assert.DoesNotContain("another copy", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Consuls_call_names_the_command_that_restores_its_archive()
    {
        var archive = await _http.GetByteArrayAsync("snapshot");
        (await Run.Async(_api, "put", "consul/key", "later")).AssertSuccess();

        using var reply = await _http.PutAsync("snapshot", new ByteArrayContent(archive));
        var advice = await reply.Content.ReadAsStringAsync();
        Assert.Equal(HttpStatusCode.BadRequest, reply.StatusCode);
        Assert.Contains("paxosctl restore state.bin", advice, StringComparison.Ordinal);
        Assert.Equal("later", await ReadAsync());

        await using var tar = new GZipStream(new MemoryStream(archive), CompressionMode.Decompress);
        await TarFile.ExtractToDirectoryAsync(tar, _folder.Path, overwriteFiles: false);
        (await Run.Async(_api, "restore", _folder.At("state.bin"), "--yes", "--no-save")).AssertSuccess();
        Assert.Equal("present", await ReadAsync());
    }

    private static bool IsBeingSaved(string file) => File.Exists(file + ".part");

    private static long IndexOf(HttpResponseMessage reply) =>
        long.Parse(reply.Headers.GetValues("X-Consul-Index").Single(), CultureInfo.InvariantCulture);

    /// <summary>Uses a new connection, because a restore closes the earlier ones.</summary>
    private async Task<string> ReadAsync()
    {
        using var http = new HttpClient { BaseAddress = _http.BaseAddress };
        return await http.GetStringAsync("kv/key?raw");
    }

    private async Task ExecuteAsync(KvCommand command) =>
        Assert.IsType<DoneResult>(await _api.Store.ExecuteAsync(command with { Caller = Caller.Member }, default));

    private async Task RegisterAsync(string service)
    {
        var body = $$"""{"Node":"a","Address":"10.0.0.1","Service":{"Service":"{{service}}"} }""";
        using var reply = await _http.PutAsync("catalog/register", new StringContent(body));
        reply.EnsureSuccessStatusCode();
    }

    private async Task EnableAuthAsync()
    {
        await _api.Client.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await _api.Client.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        string[] enable = ["auth", "enable", "--keep-open=consul", "--keep-open=zookeeper", "--allow-lockout"];
        (await Run.Async(_api, enable)).AssertSuccess();
    }
}
