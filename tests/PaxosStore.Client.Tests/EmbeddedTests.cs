using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;
using Microsoft.Extensions.Options;
using PaxosStore.Embedded;
using PaxosStore.Extensions;
using PaxosStore.Formats.Age;
using PaxosStore.Formats.S3;
using PaxosStore.S3;
using PaxosStore.Sql;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static System.StringComparison;

namespace PaxosStore.Client.Tests;

public sealed class EmbeddedTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("embedded-");
    private readonly FakeLoggerProvider _log = FakeLogs.Warnings();

    public void Dispose()
    {
        _log.Dispose();
        _directory.Delete(recursive: true);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Members_are_added_replaced_and_removed_without_a_client_port()
    {
        var peers = "abcd".ToDictionary(name => $"{name}", _ => FreeUrl());
        string[] all = [.. peers.Select(peer => $"Members:{peer.Key}={peer.Value}")];
        using var a = await StartAsync("a", all[..3]);
        using var b = await StartAsync("b", all[..3]);
        using var c = await StartAsync("c", all[..3]);
        await Task.WhenAll(Member(a).Ready, Member(b).Ready, Member(c).Ready).WaitAsync(Limit);
        await Store(c).PutAsync("k", "v");

        await ChangeAsync(() => Store(a).Members.AddReplicaAsync(peers["d"]));
        using var d = await StartAsync("d", $"ListenPeerUrl={peers["d"]}", $"Join={peers["a"]}");
        await Member(d).Ready.WaitAsync(Limit);
        Assert.Equal("v", await Store(d).GetStringAsync("k"));
        await Store(d).PutAsync("through the replica", "v");

        await c.StopAsync();
        Directory.Delete(Path.Combine(_directory.FullName, "c"), recursive: true);
        using var replacement = await StartAsync("c", all[..3]);
        await Member(replacement).Ready.WaitAsync(Limit);
        Assert.Equal("v", await Store(replacement).GetStringAsync("k"));

        Environment.ExitCode = 0;
        await RemoveAsync("d");
        await CanceledAsync(d.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping);
        var reason = await Member(d).Failed;
        Assert.Equal(1, Environment.ExitCode);
        Assert.Matches("was removed.*with Join and the peer URL", reason);
        Assert.Contains(_log.Lines(), line => line.Contains(reason, Ordinal));
        Assert.DoesNotContain(_log.Lines(), line => line.Contains(nameof(ObjectDisposedException), Ordinal));

        // Nobody has added this member, so it needs advice.
        using var stranger = await StartAsync("e", [.. all[..2], $"Members:e={FreeUrl()}"]);
        Assert.Matches("add it first.*Members.AddAsync", await Member(stranger).Failed.WaitAsync(Limit));
        await Assert.ThrowsAsync<TaskCanceledException>(() => Member(stranger).Ready.WaitAsync(Limit));
        Environment.ExitCode = 0;

        async Task RemoveAsync(string name)
        {
            var member = (await Store(a).Members.ListAsync()).Single(member => member.Name == name);
            Assert.Empty(member.ClientUrls);
            await ChangeAsync(() => Store(a).Members.RemoveAsync(member.Id));
        }

        // The leader refuses a change until it has heard from the other members.
        static Task ChangeAsync(Func<Task> change) =>
            UntilAsync(async () =>
                await Record.ExceptionAsync(change) is not PaxosStoreException { Error: StoreError.FailedPrecondition }
            );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_sole_member_opens_a_peer_port_only_when_it_is_told_to_or_has_peers()
    {
        var (first, second) = (FreeUrl(), FreeUrl());
        using (var alone = await StartAsync("a"))
        {
            // The two could not both listen at the default address.
            using var neighbour = await StartAsync("n");
            await Store(neighbour).PutAsync("k", "other");
            await Store(alone).PutAsync("k", "v");
            var refusal = await Assert.ThrowsAsync<PaxosStoreException>(() => Store(alone).Members.AddAsync(second));
            Assert.Contains("set its Members", refusal.Message, Ordinal);
        }

        using (var told = await StartAsync("a", $"Members:a={first}", "Settings:members-moved=true"))
        {
            await UntilAsync(async () => (await Store(told).Members.ListAsync())[0].PeerUrls.Contains(first));
            await Store(told).Members.AddReplicaAsync(second);
        }

        using var grown = await StartAsync("a");
        using var replica = await StartAsync("b", $"ListenPeerUrl={second}", $"Join={first}");
        await Member(replica).Ready.WaitAsync(Limit);
        Assert.Equal("v", await Store(replica).GetStringAsync("k"));
    }

    [Theory]
    [InlineData("peer-client-cert-auth", "true")]
    [InlineData("peer-trusted-ca-file", "ca.crt")]
    [InlineData("peer-crl-file", "revoked.crl")]
    [InlineData("peer-cert-allowed-cn", "a")]
    [InlineData("peer-cert-allowed-hostname", "a.example")]
    public async Task A_restriction_of_peers_stops_a_member_without_TLS(string option, string value)
    {
        using var host = Configure("a", $"ListenPeerUrl={FreeUrl()}", $"Settings:{option}={value}").Build();

        var error = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync());

        Assert.Contains($"Settings:{option}: use https://", error.Message, Ordinal);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_backup_from_the_hosts_client_restores_another_host()
    {
        using (var host = await StartAsync("a", $"ListenPeerUrl={FreeUrl()}"))
        {
            await Store(host).PutAsync("k", "v");
            var restored = _directory.CreateSubdirectory("b").FullName;
            await using var backup = File.Create(Path.Combine(restored, "restore.snapshot"));
            await Store(host).Maintenance.SaveSnapshotAsync(backup);

            // 'paxosctl offline restore' leaves these two files.
            await File.WriteAllTextAsync(Path.Combine(restored, "restore.json"), """{ "revisionBump": 0 }""");
            Assert.Contains("etcd_", await Store(host).Maintenance.GetMetricsAsync(), Ordinal);
        }

        using var second = await StartAsync("b", $"ListenPeerUrl={FreeUrl()}");
        Assert.Equal("v", await Store(second).GetStringAsync("k"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_member_feeds_the_configuration_before_hosted_services_are_created()
    {
        var peer = $"ListenPeerUrl={FreeUrl()}";
        using (var first = await StartAsync("a", peer))
        {
            await Store(first).PutAsync("shop/Color", "red");
        }

        var builder = Configure("a", peer);
        string? seen = null;
        builder.Services.AddHostedService(services =>
        {
            seen = builder.Configuration["Color"];
            return ActivatorUtilities.CreateInstance<LifecycleRecorder>(services);
        });
        builder.AddPaxosStoreConfiguration("shop");
        using var host = builder.Build();
        await host.StartAsync();

        Assert.Equal("red", seen);
        await Store(host).PutAsync("shop/Color", "blue");
        await UntilAsync(() => builder.Configuration["Color"] == "blue");
    }

    [Fact]
    public async Task A_refusal_names_the_hosts_options_and_keeps_paths_and_commands()
    {
        var directory = _directory.CreateSubdirectory("data-dir");
        await File.WriteAllTextAsync(Path.Combine(directory.FullName, "identity"), "damaged");
        using var host = Configure("a", $"DataDirectory={directory}").Build();

        var error = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync());

        Assert.Contains("it replaces itself", error.Message, Ordinal);
        Assert.Contains($"(paxosctl offline recover --data-dir {directory})", error.Message, Ordinal);
        Assert.StartsWith($"{directory} holds", error.Message, Ordinal);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_temporary_store_of_three_serves_while_a_majority_runs()
    {
        await using var store = await TemporaryStore.StartAsync(members: 3);
        await using var held = await store.Client.LockAsync("lock", new LeaseOptions { TimeToLive = Limit });

        await store.StopMemberAsync(0);
        await held.ProclaimAsync("two members");
        await store.StopMemberAsync(1);
        await FailsAsync(StoreError.Unavailable, store.Client.TryLockAsync("other", TimeSpan.Zero));
        await store.RestartMemberAsync(0);

        using var restarted = new PaxosStoreClient(store.Endpoints[0]);
        Assert.Equal("two members", await restarted.GetStringAsync(held.Key));
    }

    [SkippableFact]
    public async Task No_other_listener_gets_the_port_of_a_stopped_member_of_a_temporary_store()
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "only Linux can reserve a port");
        await using var store = await TemporaryStore.StartAsync();
        await store.StopMemberAsync(0);
        var port = new Uri(store.Endpoint).Port;

        // Linux chooses among 7,000 ports.
        Assert.DoesNotContain(port, Enumerable.Range(0, 50_000).Select(_ => BindAnyPort()));

        await store.RestartMemberAsync(0);

        static int BindAnyPort()
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port: 0));
            return ((IPEndPoint)socket.LocalEndPoint!).Port;
        }
    }

    [Fact]
    public async Task The_member_outlives_other_services_and_keeps_its_data()
    {
        var peer = $"ListenPeerUrl={FreeUrl()}";
        var builder = Configure("a", peer);
        builder.Services.Insert(0, ServiceDescriptor.Singleton<IHostedService, LifecycleRecorder>());
        using (var first = builder.Build())
        {
            await first.StartAsync();
            await first.StopAsync();
        }

        using var second = Configure("a", peer).Build();
        await second.StartAsync();
        var entry = await Store(second).GetAsync("service");
        Assert.Equal(("stopped", 2), (entry!.Value.ToString(), entry.Version));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_hosts_thread_pool_and_log_filters_stay_as_they_were()
    {
        ThreadPool.GetMinThreads(out var minBefore, out _);
        ThreadPool.GetMaxThreads(out var maxBefore, out _);
        using var host = Configure("a", $"ListenPeerUrl={FreeUrl()}", $"ListenClientUrl={FreeUrl()}").Build();
        await host.StartAsync();
        await Store(host).PutAsync("k", "v");

        ThreadPool.GetMinThreads(out var min, out _);
        ThreadPool.GetMaxThreads(out var max, out _);
        Assert.Equal((minBefore, maxBefore), (min, max));
        Assert.Empty(host.Services.GetRequiredService<IOptions<LoggerFilterOptions>>().Value.Rules);
        Assert.Same(_log, Assert.Single(host.Services.GetServices<ILoggerProvider>()));
    }

    [Theory]
    [InlineData("Membres:a=http://127.0.0.1:1", "Membres")]
    [InlineData("Members:b=http://127.0.0.1:1", "no entry for 'a'")]
    [InlineData("Members:a=http://node1:1", "ListenPeerUrl")]
    [InlineData("Settings:backup-keep=3", "set Settings:backup-dir")]
    [InlineData("Settings:consul=true", "Settings:consul is unknown")]
    [InlineData("Settings:akka.remote.dot-netty.tcp.port=1", "a transport of its own")]
    [InlineData("Settings:storage-connection=Host=db", "AddPaxosStoreSql")]
    [InlineData("Settings:qouta=1", "quota-backend-bytes")]
    [InlineData("Settings:ELECTION_TIMEOUT=soon", "soon")]
    [InlineData("ListenClientUrl=https://127.0.0.1:1", "Settings:cert-file and Settings:key-file")]
    public async Task A_bad_option_stops_the_start_before_any_file_is_written(string option, string hint)
    {
        using var host = Configure("a", option).Build();
        var error = await Assert.ThrowsAnyAsync<Exception>(() => host.StartAsync());
        Assert.Contains(hint, error.Message, Ordinal);
        Assert.Empty(_directory.GetFileSystemInfos());
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task With_the_sql_package_the_journal_is_in_a_database()
    {
        var file = Path.Combine(_directory.FullName, "journal.db");
        var builder = Configure(
            "a",
            $"ListenPeerUrl={FreeUrl()}",
            "Settings:storage-provider=SQLite.MS",
            $"Settings:storage-connection=Data Source={file}"
        );
        builder.Services.AddPaxosStoreSql();
        using var host = builder.Build();
        await host.StartAsync();
        await Member(host).Ready.WaitAsync(Limit);

        await Store(host).PutAsync("k", "v");

        Assert.True(File.Exists(file));
        await host.StopAsync();
    }

    [Fact]
    public async Task A_bucket_needs_the_s3_package()
    {
        var key = AgeIdentity.Generate();
        var signing = Path.Combine(_directory.FullName, "signing.key");
        var backups = Path.Combine(_directory.FullName, "backups");
        string[] options =
        [
            $"ListenPeerUrl={FreeUrl()}",
            $"Settings:backup-dir={backups}",
            $"Settings:backup-recipients={key.Recipient}",
            $"Settings:backup-signing-key-file={signing}",
            $"Settings:backup-bucket=s3://bucket/folder?endpoint={FreeUrl()}",
        ];
        using var refused = Configure("a", options).Build();
        var error = await Assert.ThrowsAnyAsync<Exception>(() => refused.StartAsync());
        Assert.Contains("AddPaxosStoreS3", error.Message, Ordinal);
        Assert.Empty(_directory.GetFileSystemInfos());

        await File.WriteAllTextAsync(signing, BackupSigningKey.Of(key).FormatLine());
        var builder = Configure("a", options);
        builder.Services.AddPaxosStoreS3();
        using var host = builder.Build();
        await host.StartAsync();
        await Poll.UntilAsync("the member reports a backup", async () =>
            (await Store(host).Maintenance.GetMetricsAsync()).Contains("paxosstore_has_backup 1", Ordinal)
        );
        Assert.NotEmpty(Directory.GetFiles(backups, "*.snapshot.age"));
        await host.StopAsync();
    }

    [Fact]
    public async Task A_temporary_store_leaves_nothing_behind()
    {
        string? directory = null;
        await using (await StartStoreAsync(options => directory = options.DataDirectory))
        {
            Assert.True(Directory.Exists(directory));
        }

        Assert.False(Directory.Exists(directory));
    }

    private static PaxosStoreClient Store(IHost host) => host.Services.GetRequiredService<PaxosStoreClient>();

    private static EmbeddedMember Member(IHost host) => host.Services.GetRequiredService<EmbeddedMember>();

    private async Task<IHost> StartAsync(string name, params string[] options)
    {
        var host = Configure(name, options).Build();
        await host.StartAsync();
        return host;
    }

    private HostApplicationBuilder Configure(string name, params string[] options)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        string[] all = [$"Name={name}", $"DataDirectory={Path.Combine(_directory.FullName, name)}", .. options];
        builder.Configuration.AddCommandLine([.. all.Select(option => "PaxosStore:" + option)]);
        builder.Logging.AddProvider(_log);
        builder.Services.AddPaxosStore();
        return builder;
    }

    private sealed class LifecycleRecorder(IPaxosStoreClient store) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) =>
            store.PutAsync("service", "started", cancellationToken);

        public Task StopAsync(CancellationToken cancellationToken) =>
            store.PutAsync("service", "stopped", cancellationToken);
    }
}
