using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.Json.Nodes;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Client.Tests;

/// <summary>Tests that the packages neither change the application's process nor depend on its thread pool.</summary>
[Collection(nameof(ExclusiveCollection))]
public sealed class GuestTests
{
    private static readonly LeaseOptions ShortLease = new() { TimeToLive = TimeSpan.FromSeconds(5) };

    [Fact]
    public async Task An_embedded_member_stays_out_of_the_hosts_HTTP_metrics_and_spans()
    {
        ConcurrentDictionary<string, bool> seen = [];
        using var meters = new MeterListener();
        meters.InstrumentPublished = (instrument, listener) => listener.EnableMeasurementEvents(instrument);
        meters.SetMeasurementEventCallback<double>((instrument, _, _, _) => seen[instrument.Meter.Name] = true);
        meters.SetMeasurementEventCallback<long>((instrument, _, _, _) => seen[instrument.Meter.Name] = true);
        using var spans = new ActivityListener();
        spans.ShouldListenTo = _ => true;
        spans.Sample = (ref _) => ActivitySamplingResult.AllData;
        spans.ActivityStarted = span => seen[$"span {span.Source.Name} {span.OperationName}"] = true;
        meters.Start();
        ActivitySource.AddActivityListener(spans);

        await using var store = await StartStoreAsync();
        await store.Client.PutAsync("a", "b");
        var page = await store.Client.Maintenance.GetMetricsAsync();

        Assert.Contains("grpc_server_handled_total", page, StringComparison.Ordinal);
        Assert.Contains("PaxosStore.Client", seen.Keys);
        Assert.Contains("span PaxosStore.Client Put", seen.Keys);
        Assert.All(seen.Keys, name =>
            Assert.DoesNotMatch(@"(?<!Experimental\.)(Microsoft\.AspNetCore|System\.Net\.Http)", name)
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_slow_request_to_an_embedded_member_leaves_the_minimum_of_the_thread_pool_alone()
    {
        await using var store = await StartStoreAsync();
        for (var batch = 0; batch < 100; batch++)
        {
            var puts = Enumerable.Range(0, 100).Select(i => Operation.Put($"{batch}/{i}", $"{Guid.NewGuid()}"));
            await store.Client.CommitAsync(Transaction.If().Then([.. puts]));
        }

        ThreadPool.GetMinThreads(out var before, out _);
        var sort = new RangeOperation(KeyRange.All) { SortBy = SortBy.Value, Limit = 1 };
        var slow = store.Client.CommitAsync(Transaction.If().Then([.. Enumerable.Repeat(sort, 50)]));
        await Poll.UntilAsync("the request ends", () =>
        {
            ThreadPool.GetMinThreads(out var now, out _);
            Assert.Equal(before, now);
            return slow.IsCompleted;
        });
        await slow;
    }

    /// <summary>They have the names of dotnet-etcd's types, so an application with both would get CS0433.</summary>
    [Fact]
    public void An_application_with_an_embedded_member_does_not_compile_against_its_protobuf_types()
    {
        var file = Path.Combine(Repository.Root, "samples/Client/obj/project.assets.json");
        var assets = JsonNode.Parse(File.ReadAllText(file))!;
        var libraries = assets["targets"]!.AsObject().Single().Value!.AsObject();
        var etcd = libraries.Single(library =>
            library.Key.StartsWith("PaxosStore.Api.Etcd/", StringComparison.Ordinal)
        );

        Assert.DoesNotContain(".dll", $"{etcd.Value!["compile"]}", StringComparison.Ordinal);
        Assert.Contains(".dll", $"{etcd.Value["runtime"]}", StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_holder_keeps_its_lock_while_the_thread_pool_runs_nothing()
    {
        await using var cluster = await TestCluster.StartAsync("busy-holder", size: 1);
        using var admin = new PaxosStoreClient(cluster.Members[0].ClientUrl);
        await admin.EnableUsersAsync();
        using var client = SignIn(cluster.Members[0].ClientUrl, "root");
        await using var held = await client.LockAsync("job", ShortLease);

        Assert.False(await IsLostWithoutPoolAsync(held, 1.5 * ShortLease.TimeToLive, () => { }));

        Assert.True((await client.CommitAsync(Transaction.If(held.StillHeld))).Succeeded);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_holder_learns_of_an_outage_while_the_thread_pool_runs_nothing()
    {
        await using var cluster = await TestCluster.StartAsync("busy-holder", size: 1);
        using var client = new PaxosStoreClient(cluster.Members[0].ClientUrl);
        var held = await client.LockAsync("job", ShortLease);

        Assert.True(await IsLostWithoutPoolAsync(held, 2 * ShortLease.TimeToLive, cluster.Members[0].Pause));

        cluster.Members[0].Resume();
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_caller_that_waits_for_a_lock_outlasts_a_stall_of_the_thread_pool()
    {
        await using var cluster = await TestCluster.StartAsync("busy-caller", size: 1);
        using var client = new PaxosStoreClient(
            new PaxosStoreClientOptions
            {
                Endpoints = [cluster.Members[0].ClientUrl],
                RequestTimeout = ShortLease.TimeToLive,
            }
        );
        await using var bystander = await client.LockAsync("other");
        Task<StoreLock>? waiting = null;

        await IsLostWithoutPoolAsync(bystander, 1.5 * ShortLease.TimeToLive, () => waiting = client.LockAsync("job"));

        await using var held = await waiting!.WaitAsync(Limit);
        Assert.True(held.IsHeld);
    }

    /// <summary>Fills the pool with work that blocks, and watches the holder's token from another thread.</summary>
    private static Task<bool> IsLostWithoutPoolAsync(StoreLock held, TimeSpan duration, Action fault) =>
        Task.Factory.StartNew(
            () =>
            {
                var end = new ManualResetEvent(initialState: false);
                for (var i = 0; i < 2000; i++)
                {
                    ThreadPool.UnsafeQueueUserWorkItem(_ => end.WaitOne(), state: null);
                }

                fault();
                var isLost = held.Lost.WaitHandle.WaitOne(duration);
                end.Set();
                return isLost;
            },
            CancellationToken.None,
            TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
            TaskScheduler.Default
        );
}
