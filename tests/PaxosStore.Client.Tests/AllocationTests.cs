using System.Diagnostics;
using System.Reflection;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Embedded;
using PaxosStore.Kv.Memory;
using PaxosStore.Testing;
using Xunit.Abstractions;

namespace PaxosStore.Client.Tests;

/// <summary>
/// Holds the bytes that the most frequent requests allocate, on three members and their gRPC client together.
/// </summary>
[Collection(nameof(ExclusiveCollection))]
public sealed class AllocationTests(ITestOutputHelper output)
{
    // Each budget lies about a fifth above its measurement.
    private const int PutBudget = 65_000;
    private const int LinearizableReadBudget = 26_300;
    private const int SerializableReadBudget = 13_800;
    private const int WatchEventBudget = 1_630;

    private const int Watchers = 100;
    private const int MinBatches = 20;
    private const int MaxBatches = 200;
    private const int CallsPerBatch = 5;

    private static readonly ByteString Key = ByteString.CopyFromUtf8("/app/key");
    private static readonly PutRequest Put = new() { Key = Key, Value = ByteString.CopyFrom(new byte[256]) };

    [SkippableFact]
    public async Task Puts_reads_and_watch_events_stay_within_their_budgets()
    {
        Skip.If(
            typeof(TemporaryStore).Assembly.GetCustomAttribute<DebuggableAttribute>()
                is { IsJITOptimizerDisabled: true },
            "The budgets are for optimized code: run the test with -c Release."
        );

        // The meter allocates too. The next test installs it again.
        Metering.Meter = null;
        await using var store = await TemporaryStore.StartAsync(members: 3, Configure).WaitAsync(Limit);
        var roles = await store.Endpoints.ToAsyncEnumerable().ToLookupAsync(IsLeaderAsync);
        using var leader = new EtcdClient(roles[true].Single());
        using var follower = new EtcdClient(roles[false].First());

        var put = await MeasureAsync(PutBudget, async () => await leader.Kv.PutAsync(Put));
        var linearizable = await MeasureReadAsync(LinearizableReadBudget, follower, isSerializable: false);
        var serializable = await MeasureReadAsync(SerializableReadBudget, follower, isSerializable: true);
        var watchedPut = await MeasureWatchedPutAsync(put + (Watchers * WatchEventBudget), leader);

        (string Name, long Bytes, int Budget)[] costs =
        [
            ("a put on the leader", put, PutBudget),
            ("a linearizable read on a follower", linearizable, LinearizableReadBudget),
            ("a serializable read", serializable, SerializableReadBudget),
            ("a watch event", (watchedPut - put) / Watchers, WatchEventBudget),
        ];
        var report = string.Join('\n', costs.Select(cost => $"{cost.Name}: {cost.Bytes:N0} of {cost.Budget:N0} bytes"));
        output.WriteLine(report);
        Assert.True(
            costs.All(cost => cost.Bytes <= cost.Budget),
            $"A request allocates more than its budget.\n{report}\nFind the new allocation with 'dotnet-trace collect "
                + "--profile gc-verbose' on a member under load, and remove it. If it is needed, set the budget in "
                + "AllocationTests.cs a fifth above the new figure, and give the reason in the commit."
        );
    }

    private static void Configure(EmbeddedOptions options)
    {
        options.ListenPeerUrl = FreeUrl();
        options.ListenClientUrl = FreeUrl();

        // Most batches then see no heartbeat, and a busy machine causes no election.
        options.Settings["heartbeat-interval"] = "500";
        options.Settings["election-timeout"] = "5000";
    }

    private static async ValueTask<bool> IsLeaderAsync(string endpoint, CancellationToken cancellation)
    {
        using var client = new EtcdClient(endpoint);
        var status = await client.Maintenance.StatusAsync(new StatusRequest(), cancellationToken: cancellation);
        return status.Leader == status.Header.MemberId;
    }

    private static Task<long> MeasureReadAsync(long budget, EtcdClient client, bool isSerializable)
    {
        var read = new RangeRequest { Key = Key, Serializable = isSerializable };
        return MeasureAsync(budget, async () => Assert.Equal(1, (await client.Kv.RangeAsync(read)).Count));
    }

    private static async Task<long> MeasureWatchedPutAsync(long budget, EtcdClient client)
    {
        using var stream = client.Watch.Watch();
        for (var i = 0; i < Watchers; i++)
        {
            await stream.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = Key } });
        }

        await ReceiveAsync(events: 0).WaitAsync(Limit);
        return await MeasureAsync(budget, async () =>
        {
            await client.Kv.PutAsync(Put);
            await ReceiveAsync(events: 1);
        });

        async Task ReceiveAsync(int events)
        {
            for (var i = 0; i < Watchers; i++)
            {
                Assert.True(
                    await stream.ResponseStream.MoveNext() && stream.ResponseStream.Current.Events.Count == events
                );
            }
        }
    }

    /// <summary>
    /// Returns the bytes of one call in the smallest batch. Timers and code that is not optimized yet add to the
    /// others. A busy machine has more of both, so a figure above the budget gets more batches.
    /// </summary>
    private static async Task<long> MeasureAsync(long budget, Func<Task> call)
    {
        var least = long.MaxValue;
        for (var batch = 0; batch < (least <= budget ? MinBatches : MaxBatches); batch++)
        {
            var before = GC.GetTotalAllocatedBytes(precise: true);
            for (var i = 0; i < CallsPerBatch; i++)
            {
                await call().WaitAsync(Limit);
            }

            least = Math.Min(least, (GC.GetTotalAllocatedBytes(precise: true) - before) / CallsPerBatch);
        }

        return least;
    }
}
