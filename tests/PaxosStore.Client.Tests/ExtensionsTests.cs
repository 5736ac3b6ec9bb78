using System.Collections.Concurrent;
using Medallion.Threading;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;
using PaxosStore.Extensions;
using PaxosStore.Testing;

namespace PaxosStore.Client.Tests;

public class ExtensionsTests
{
    [Fact]
    public async Task Configuration_follows_whole_transactions_despite_a_failing_listener()
    {
        await using var server = await StartStoreAsync();
        var store = server.Client;
        await store.PutAsync("shop/Db/Host", "a");
        await store.PutAsync("shopping/Other", "x");
        var errors = new ConcurrentQueue<Exception>();
        var seen = new ConcurrentQueue<string>();
        using var configuration = new ConfigurationManager();
        configuration.AddPaxosStore(store, "shop", onError: errors.Enqueue);
        Assert.Equal("a", configuration["db:host"]);
        Assert.Single(configuration.GetChildren());
        using var listener = ChangeToken.OnChange(((IConfiguration)configuration).GetReloadToken, Reject);

        await store.CommitAsync(Transaction.Of(Operation.Put("shop/Db/Host", "b"), Operation.Put("shop/Db/Port", "1")));
        await UntilAsync(() => errors.Count == 1);
        await store.DeleteAsync("shop/Db/Port");
        await UntilAsync(() => errors.Count == 2);
        Assert.Equal(["b:1", "b:"], seen);

        void Reject()
        {
            seen.Enqueue($"{configuration["Db:Host"]}:{configuration["Db:Port"]}");
            throw new FormatException();
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Configuration_recovers_from_an_outage_and_from_compaction()
    {
        await using var server = await StartStoreAsync();
        using var direct = new PaxosStoreClient(server.Endpoint);
        using var faulty = new FaultyClient(
            new PaxosStoreClientOptions { Endpoints = [server.Endpoint], RequestTimeout = TimeSpan.FromSeconds(0.5) }
        );
        await direct.PutAsync("shop/Old", "1");
        faulty.Cut();
        Assert.Throws<PaxosStoreException>(() =>
            new ConfigurationBuilder().AddPaxosStore(faulty.Client, "shop").Build()
        );
        using var configuration = new ConfigurationManager();
        configuration.AddPaxosStore(faulty.Client, "shop", optional: true);
        faulty.Heal();
        await UntilAsync(() => configuration["Old"] == "1");

        faulty.Cut();
        await direct.DeleteAsync("shop/Old");
        await direct.Maintenance.CompactAsync((await direct.PutAsync("shop/New", "2")).Revision);
        faulty.Heal();
        await UntilAsync(() => configuration["New"] == "2");
        Assert.Null(configuration["Old"]);
    }

    [Fact]
    public async Task Folders_and_byte_order_marks_are_no_part_of_the_configuration()
    {
        await using var server = await StartStoreAsync();
        using var client = new PaxosStoreClient(server.Endpoint);
        (string Key, string Value)[] keys = [("", ""), ("Hosts/", ""), ("Hosts/0", "\uFEFFa"), ("Hosts/1", "")];
        await Task.WhenAll(keys.Select(entry => client.PutAsync("shop/" + entry.Key, entry.Value)));
        using var configuration = new ConfigurationManager();

        configuration.AddPaxosStore(client, "shop");

        Assert.Equal(
            ["a", ""],
            Assert.Single(configuration.GetChildren()).GetChildren().Select(host => host.Value),
            StringComparer.Ordinal
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Optional_configuration_does_not_wait_for_the_request_timeout()
    {
        using var faulty = new FaultyClient(FreeUrl());
        using var configuration = new ConfigurationManager();
        var errors = new ConcurrentQueue<Exception>();
        configuration.AddPaxosStore(faulty.Client, "shop", optional: true, errors.Enqueue);
        Assert.IsType<TimeoutException>(Assert.Single(errors));
    }

    [Fact]
    public async Task A_lock_handle_has_a_fencing_token()
    {
        await using var server = await StartStoreAsync();
        await using var held = await new PaxosStoreLockProvider(server.Client).AcquireLockAsync("a");
        var entry = await server.Client.GetLeaderAsync("locks/a");
        Assert.Equal(entry!.CreateRevision, ((PaxosStoreLockHandle)held).FencingToken);
    }

    [Theory]
    [InlineData("ConnectionStrings:PaxosStore=a:1, b:2")]
    [InlineData("ConnectionStrings:PaxosStore=endpoints=a:1,b:2")]
    [InlineData("PaxosStoreClient:Endpoints=a:1,b:2")]
    [InlineData(
        "ConnectionStrings:PaxosStore=c:3",
        "PaxosStoreClient:Endpoints:0=a:1",
        "PaxosStoreClient:Endpoints:1=b:2"
    )]
    public void The_endpoints_come_from_a_connection_string_or_a_section(params string[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddCommandLine([.. settings, "PaxosStoreClient:Password=a;b='c\" "]);
        builder.Services.AddPaxosStoreClient();
        using var host = builder.Build();

        var options = host.Services.GetRequiredService<IOptions<PaxosStoreClientOptions>>().Value;
        Assert.Equal(["a:1", "b:2"], options.Endpoints);
        Assert.Equal("a;b='c\" ", options.Password);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_held_lock_survives_a_password_change_that_reaches_the_configuration()
    {
        await using var server = await StartStoreAsync();
        using var root = SignIn(server.Endpoint, "root");
        await root.EnableUsersAsync();
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration["ConnectionStrings:PaxosStore"] = $"Endpoints={server.Endpoint};User=app;Password=secret";
        builder.Services.AddPaxosStoreClient();
        using var host = builder.Build();
        var store = host.Services.GetRequiredService<IPaxosStoreClient>();
        await using var held = await store.LockAsync("app/lock", new LeaseOptions { TimeToLive = Limit });

        await root.Auth.ChangePasswordAsync("app", "new");
        await root.PutAsync(held.Key, "wakes the holder", held.Lease);
        await FailsAsync(StoreError.Unauthenticated, store.GetAsync("app/k"));
        builder.Configuration["PaxosStoreClient:Password"] = "new";

        await held.ProclaimAsync("still held");
        Assert.True(held.IsHeld);
        await root.DeleteAsync(held.Key);
        await CanceledAsync(held.Lost);
        Assert.Equal(StoreError.LeaseNotFound, Assert.IsType<PaxosStoreException>(held.Lease.Failure).Error);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_leader_service_outlasts_a_full_store()
    {
        await using var api = await ApiHost.StartAsync();
        using var client = new PaxosStoreClient(api.Endpoint);
        using var log = FakeLogs.Warnings();
        using var worker = new Worker(client, log.CreateLogger("work"));
        api.Store.Fault = new Kv.Primitives.KvException(Kv.Primitives.KvErrorCode.NoSpace);
        await worker.StartAsync(default);
        await UntilAsync(() => log.Lines().Any(line => line.Contains("space exceeded", StringComparison.Ordinal)));

        api.Store.Fault = null;
        await UntilAsync(() => worker.IsLeader);
        await worker.StopAsync(default);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_health_check_fails_when_reads_fail()
    {
        await using var api = await ApiHost.StartAsync();
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration["PaxosStoreClient:Endpoints:0"] = api.Endpoint;
        builder.Services.AddPaxosStoreClient().AddHealthChecks().AddPaxosStore(timeout: TimeSpan.FromSeconds(1));
        using var host = builder.Build();
        var health = host.Services.GetRequiredService<HealthCheckService>();

        await UntilAsync(async () => (await health.CheckHealthAsync()).Status == HealthStatus.Healthy);
        await api.StopAsync();
        Assert.Equal(HealthStatus.Unhealthy, (await health.CheckHealthAsync()).Status);
    }

    [Fact]
    public async Task One_service_leads_and_a_deposed_one_campaigns_again()
    {
        await using var server = await StartStoreAsync();
        var store = server.Client;
        using var first = new Worker(store);
        using var second = new Worker(store);
        await first.StartAsync(default);
        await UntilAsync(() => first.Terms.Count == 1);
        await second.StartAsync(default);
        await store.UntilCountAsync("work/", 2);
        Assert.Equal((true, false), (first.IsLeader, second.IsLeader));

        await store.DeleteAsync((await store.GetLeaderAsync("work"))!.Key);
        await CanceledAsync(first.Terms.Single());
        await UntilAsync(() => second.IsLeader);
        await second.StopAsync(default);
        await UntilAsync(() => first.Terms.Count == 2);
        await first.StopAsync(default);
        Assert.Null(await store.GetLeaderAsync("work"));
    }

    private sealed class Worker(IPaxosStoreClient store, ILogger? logger = null)
        : LeaderService(store, "work", logger ?? NullLogger.Instance)
    {
        internal ConcurrentQueue<CancellationToken> Terms { get; } = new();

        protected override Task LeadAsync(StoreLock leadership, CancellationToken cancellationToken)
        {
            Terms.Enqueue(cancellationToken);
            return Task.CompletedTask;
        }
    }
}
