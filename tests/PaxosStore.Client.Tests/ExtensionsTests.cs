using System.Collections.Concurrent;
using Medallion.Threading;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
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
    public async Task Configuration_recovers_from_an_outage_and_from_compaction()
    {
        await using var server = await StartStoreAsync();
        using var direct = new PaxosStoreClient(server.Endpoint);
        using var link = new FaultyLink(
            new PaxosStoreClientOptions { Endpoints = [server.Endpoint], RequestTimeout = TimeSpan.FromSeconds(0.5) }
        );
        await direct.PutAsync("shop/Old", "1");
        link.Cut();
        Assert.Throws<PaxosStoreException>(() => new ConfigurationBuilder().AddPaxosStore(link.Client, "shop").Build());
        using var configuration = new ConfigurationManager();
        configuration.AddPaxosStore(link.Client, "shop", optional: true);
        link.Heal();
        await UntilAsync(() => configuration["Old"] == "1");

        link.Cut();
        await direct.DeleteAsync("shop/Old");
        await direct.Maintenance.CompactAsync((await direct.PutAsync("shop/New", "2")).Revision);
        link.Heal();
        await UntilAsync(() => configuration["New"] == "2");
        Assert.Null(configuration["Old"]);
    }

    [Fact]
    public async Task The_lock_provider_keeps_the_contract_of_DistributedLock()
    {
        await using var server = await StartStoreAsync();
        var locks = new PaxosStoreLockProvider(server.Client);
        var brief = TimeSpan.FromMilliseconds(1);
        await using var nested = await locks.AcquireLockAsync("a/b", brief);
        using var first = locks.AcquireLock("a", brief);

        Assert.Null(await locks.TryAcquireLockAsync("a"));
        await Assert.ThrowsAsync<TimeoutException>(() => locks.AcquireLockAsync("a", brief).AsTask());
        var waiting = locks.AcquireLockAsync("a", Limit);
        await server.Client.DeleteAsync((await server.Client.GetLeaderAsync("locks/a"))!.Key);
        await CanceledAsync(first.HandleLostToken);
        await using var second = (PaxosStoreLockHandle)await waiting;
        Assert.True(second.FencingToken > ((PaxosStoreLockHandle)first).FencingToken);
    }

    [Fact]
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

    private sealed class Worker(IPaxosStoreClient store) : LeaderService(store, "work", NullLogger.Instance)
    {
        internal ConcurrentQueue<CancellationToken> Terms { get; } = new();

        protected override Task LeadAsync(StoreLock leadership, CancellationToken cancellationToken)
        {
            Terms.Enqueue(cancellationToken);
            return Task.CompletedTask;
        }
    }
}
