using System.Collections.Concurrent;
using Microsoft.Extensions.Configuration;
using PaxosStore.Extensions;
using PaxosStore.Testing;

namespace PaxosStore.Client.Tests;

/// <summary>The client loses its store, and finds another one at the same address.</summary>
public class NewStoreTests
{
    /// <summary>The new store is ahead of the old one, so only its incarnation reveals it.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task Configuration_reloads_from_a_store_that_was_created_anew()
    {
        await using var created = await StartStoreAsync();
        await created.Client.PutAsync("shop/Host", "new");
        await created.Client.PutAsync("other", "1");
        await created.Client.PutAsync("other", "2");
        await using var old = await StartStoreAsync();
        using var faulty = new FaultyClient(old.Endpoint);
        var errors = new ConcurrentQueue<Exception>();
        using var configuration = new ConfigurationManager();
        configuration.AddPaxosStore(faulty.Client, "shop", onError: errors.Enqueue);
        await old.Client.PutAsync("shop/Host", "old");
        await UntilAsync(() => configuration["Host"] == "old");

        faulty.Redirect(created.Endpoint);

        await UntilAsync(() => configuration["Host"] == "new");
        Assert.Empty(errors);
    }

    /// <summary>After a migration back to etcd, the client still takes the server for PaxosStore.</summary>
    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_key_keeps_its_time_to_live_when_the_address_leads_to_etcd()
    {
        await using var etcd = await StartEtcdAsync();
        await using var old = await ApiHost.StartAsync();
        using var faulty = new FaultyClient(old.Endpoint);
        await faulty.Client.PutAsync("k", "v", TimeSpan.FromHours(1));

        // The read takes the error of the closed connection, which would leave the outcome of a write unknown.
        faulty.Redirect(etcd.Endpoint);
        Assert.Null(await faulty.Client.GetAsync("k"));
        await faulty.Client.PutAsync("k", "v", TimeSpan.FromHours(1));

        Assert.NotEqual(0, (await faulty.Client.GetAsync("k"))!.LeaseId);
    }

    /// <summary>Both hosts have the same incarnation, so the client has only the revision, as on etcd.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_watch_fails_when_the_revision_has_gone_back()
    {
        await using var old = await ApiHost.StartAsync();
        await using var created = await ApiHost.StartAsync();
        using var faulty = new FaultyClient(old.Endpoint);
        await faulty.Client.PutAsync("k", "v");
        await using var watch = faulty.Client.WatchAsync(new WatchRequest(KeyRange.Prefix("k"))).GetAsyncEnumerator();
        await watch.NextAsync();

        faulty.Redirect(created.Endpoint);

        await FailsAsync(StoreError.Compacted, watch.MoveNextAsync().AsTask());
    }
}
