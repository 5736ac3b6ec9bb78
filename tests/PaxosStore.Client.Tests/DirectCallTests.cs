using System.Diagnostics;
using System.Runtime.InteropServices;
using PaxosStore.Embedded;

namespace PaxosStore.Client.Tests;

/// <summary>Tests what only the client of an embedded member can get wrong, because it shares the member's process.</summary>
public sealed class DirectCallTests : IAsyncLifetime
{
    private static readonly RangeOperation SerializableGet = new("k") { Serializable = true };

    private TemporaryStore _store = null!;

    private PaxosStoreClient Client => _store.Client;

    public async Task InitializeAsync()
    {
        _store = await StartStoreAsync(options => options.User = "app");
        await Client.PutAsync("k", "v");
    }

    public Task DisposeAsync() => _store.DisposeAsync().AsTask();

    /// <summary>A busy machine can make any caller look slow for a moment, and its read then waits for a turn.</summary>
    [Fact]
    public Task A_serializable_read_completes_on_the_callers_thread() =>
        UntilAsync(() => Client.RangeAsync(SerializableGet).IsCompletedSuccessfully);

    [Fact]
    public async Task The_caller_and_the_store_share_no_buffer()
    {
        await using var watch = Client.WatchAsync(new WatchRequest("k")).GetAsyncEnumerator();
        await watch.NextAsync();
        byte[] value = [1, 2, 3];
        await Client.PutAsync("k", value);

        value[0] = 9;
        Overwrite((await Client.GetAsync("k"))!);
        Overwrite((await Client.RangeAsync(SerializableGet)).Entries[0]);
        Overwrite((await watch.NextAsync()).Events[0].Entry);

        Assert.Equal([1, 2, 3], (await Client.GetAsync("k"))!.Value.ToArray());

        static void Overwrite(Entry entry)
        {
            MemoryMarshal.AsMemory(entry.Key.Memory).Span.Clear();
            MemoryMarshal.AsMemory(entry.Value.Memory).Span.Clear();
        }
    }

    /// <summary>Hashing a password is slow on purpose, so the member does it on a thread of its slow requests.</summary>
    [Fact]
    public async Task A_caller_continues_on_the_thread_pool_and_outside_of_the_member()
    {
        Func<Task>[] calls =
        [
            () => Client.PutAsync("k", "v"),
            () => Client.GetAsync("k"),
            () => Client.Auth.AddUserAsync($"{Guid.NewGuid()}", "secret"),
            () => Client.Maintenance.HashAsync(),
            () => Client.WatchAsync(new WatchRequest("k")).FirstAsync().AsTask(),
        ];
        foreach (var call in calls)
        {
            var (isPool, stack) = await Task.Run(() =>
                call()
                    .ContinueWith(
                        _ => (Thread.CurrentThread.IsThreadPoolThread, $"{new StackTrace()}"),
                        CancellationToken.None,
                        TaskContinuationOptions.ExecuteSynchronously | TaskContinuationOptions.OnlyOnRanToCompletion,
                        TaskScheduler.Default
                    )
            );

            Assert.True(isPool, stack);

            // The client reads its own end of a stream through MessagePipe.
            Assert.DoesNotMatch(@"Akka\.|PaxosStore\.(Node|Api)\.(?!Etcd\.Calls\.MessagePipe)", stack);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_caller_may_block_the_only_thread_of_its_context(bool hasScheduler)
    {
        var scheduler = hasScheduler
            ? new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler
            : TaskScheduler.Default;
        var blocking = Task.Factory.StartNew(
            () =>
            {
                SynchronizationContext.SetSynchronizationContext(hasScheduler ? null : new BlockedContext());
                return Client.PutAsync("k", "new").Wait(Limit) && Client.GetAsync("k").Wait(Limit);
            },
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            scheduler
        );

        Assert.True(await blocking);
    }

    [Fact]
    public async Task A_refusal_is_the_same_as_on_the_network()
    {
        using var root = SignIn(_store.Endpoint, "root");
        using var remote = SignIn(_store.Endpoint, "app");
        await root.EnableUsersAsync();
        Func<PaxosStoreClient, Task>[] calls =
        [
            client => client.PutAsync("other", "v"),
            client => client.CommitInOrder([Put("app/1"), Put("other"), Put("app/2")])[1],
            client => client.Auth.ListUsersAsync(),
            client => client.PutAsync("app/k", new byte[1_600_000]),
            client => client.PutAsync("app/k", new byte[5_000_000]),
            client => client.RangeAsync(new RangeOperation("app/k") { Revision = long.MaxValue }),
        ];
        foreach (var call in calls)
        {
            Assert.Equal(await DescribeAsync(call(remote)), await DescribeAsync(call(Client)));
        }

        static Transaction Put(string key) => Transaction.Of(Operation.Put(key, "v"));

        static async Task<(StoreError, Outcome, string)> DescribeAsync(Task call)
        {
            var error = await Assert.ThrowsAsync<PaxosStoreException>(() => call);
            return (error.Error, error.Outcome, error.Message.Split(": ", 2)[1]);
        }
    }

    [Fact]
    public async Task A_range_is_the_same_as_on_the_network()
    {
        using var remote = new PaxosStoreClient(_store.Endpoint);
        var lease = await Client.GrantLeaseAsync(TimeSpan.FromHours(1));
        var old = await Client.PutAsync("small/a", "old");
        await Client.PutAsync(Operation.Put("small/a", "new", lease.Id));
        await Client.PutAsync("small/b", "");
        await Client.PutAsync("large", new string('x', 300));
        await Client.CommitAsync(
            Transaction.Of([.. Enumerable.Range(0, 50).Select(i => Operation.Put($"many/{i}", new string('y', 200)))])
        );
        RangeOperation[] ranges =
        [
            new("small/a"),
            new("small/a") { Revision = old.Revision },
            new("large"),
            new("absent"),
            new(KeyRange.Prefix("small/")) { Descending = true },
            new(KeyRange.Prefix("small/")) { SortBy = SortBy.Value },
            new(KeyRange.Prefix("many/")),
            new(KeyRange.Prefix("many/")) { Limit = 3 },
            new(KeyRange.All) { KeysOnly = true },
            new(KeyRange.All) { CountOnly = true },
        ];
        foreach (var range in ranges.Concat(ranges.Select(range => range with { Serializable = true })))
        {
            var (expected, actual) = (await remote.RangeAsync(range), await Client.RangeAsync(range));

            Assert.Equal(expected.Entries, actual.Entries);
            Assert.Equal(expected with { Entries = actual.Entries }, actual);
        }
    }

    [Fact]
    public async Task Concurrent_reads_see_each_write_that_another_member_has_acknowledged()
    {
        await using var store = await TemporaryStore.StartAsync(members: 3);
        foreach (var endpoint in store.Endpoints.Skip(1))
        {
            using var writer = new PaxosStoreClient(endpoint);
            await Task.WhenAll(Enumerable.Range(0, 20).Select(key => WriteAndReadAsync(writer, $"{key}")));
        }

        async Task WriteAndReadAsync(PaxosStoreClient writer, string key)
        {
            for (var i = 0; i < 10; i++)
            {
                var written = await writer.PutAsync(key, "v");
                Assert.Equal(written.Revision, (await store.Client.GetAsync(key))?.ModRevision);
            }
        }
    }

    [Fact]
    public async Task A_read_without_a_quorum_waits_until_it_is_cancelled_or_its_client_is_disposed()
    {
        await using var store = await TemporaryStore.StartAsync(members: 3);
        await store.Client.PutAsync("k", "v");
        await store.StopMemberAsync(1);
        await store.StopMemberAsync(2);
        using var cancellation = new CancellationTokenSource();
        var cancelled = store.Client.GetAsync("k", cancellation.Token);
        var disposed = store.Client.GetAsync("k");
        var continuation = cancelled.ContinueWith(
            _ => Thread.CurrentThread,
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default
        );

        var canceller = new Thread(cancellation.Cancel);
        canceller.Start();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        Assert.NotSame(canceller, await continuation);
        store.Client.Dispose();
        await Assert.ThrowsAsync<ObjectDisposedException>(() => disposed);
    }

    [Fact]
    public async Task A_watch_that_is_not_read_holds_up_no_writer_and_misses_nothing()
    {
        await using var watch = Client.WatchAsync("k", (await Client.PutAsync("k", "v")).Revision).GetAsyncEnumerator();
        await watch.NextAsync();
        for (var i = 1; i <= 20; i++)
        {
            await Client.PutAsync("k", new byte[20_000 * i]);
        }

        for (var i = 1; i <= 20; i++)
        {
            Assert.Equal(20_000 * i, (await watch.NextAsync()).Entry.Value.Length);
        }
    }

    [Fact]
    public async Task A_watch_and_a_write_outlast_a_restart_of_the_member()
    {
        await using var watch = Client.WatchAsync(new WatchRequest("k")).GetAsyncEnumerator();
        await watch.NextAsync();
        await _store.StopMemberAsync(0);
        var put = Client.PutAsync("k", "after");

        await _store.RestartMemberAsync(0);

        Assert.Equal((await put).Revision, (await watch.NextAsync()).Events[0].Entry.ModRevision);
    }

    private sealed class BlockedContext : SynchronizationContext
    {
        /// <summary>Its thread never gets to the work.</summary>
        public override void Post(SendOrPostCallback d, object? state) { }
    }
}
