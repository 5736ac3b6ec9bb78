using Microsoft.Extensions.Time.Testing;
using PaxosStore.Testing;

namespace PaxosStore.Client.Tests;

/// <summary>What callers see while the store is unreachable.</summary>
public class OutageTests
{
    // Far below the request timeout of these clients and the time to live of their leases.
    private static readonly TimeSpan Promptly = TimeSpan.FromSeconds(10);
    private static readonly LeaseOptions LongLease = new() { TimeToLive = Limit };

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_try_fails_in_time_and_does_not_report_contention()
    {
        // A try that waited for this timeout would outlast the test.
        var options = new PaxosStoreClientOptions { Endpoints = [FreeUrl()], RequestTimeout = TimeSpan.FromHours(1) };
        using var faulty = new FaultyClient(options);
        await Task.WhenAll(
            FailsAsync(StoreError.Unavailable, faulty.Client.TryLockAsync("lock", TimeSpan.Zero)),
            FailsAsync(StoreError.Unavailable, faulty.Client.TryLockAsync("lock", TimeSpan.FromMilliseconds(100)))
        );
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_try_takes_a_free_lock_while_its_member_hangs()
    {
        await using var hanging = await ApiHost.StartAsync();
        await using var healthy = await ApiHost.StartAsync();
        hanging.Store.Stall = new TaskCompletionSource();
        using var client = new PaxosStoreClient(hanging.Endpoint, healthy.Endpoint);

        // The first lock compiles the code, which can take longer than a try may.
        using var direct = new PaxosStoreClient(healthy.Endpoint);
        await using var first = await direct.TryLockAsync("first");

        await using var held = await client.TryLockAsync("lock", TimeSpan.Zero);

        Assert.NotNull(held);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_try_takes_a_free_lock_although_the_store_stalls_at_its_timeout()
    {
        await using var server = await StartStoreAsync();
        var timeout = TimeSpan.FromMilliseconds(500);
        var store = new StallingStore(server.Client, stall: 2 * timeout);

        // The first lock compiles the code, which can take longer than a try may.
        await using var first = await server.Client.LockAsync("first");

        await using var held = await store.TryLockAsync("lock", timeout);
        store.Revocations.SetResult();

        Assert.NotNull(held);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Waiters_tell_an_outage_from_a_timeout_and_leave_the_queue_afterwards()
    {
        await using var server = await StartStoreAsync();
        using var faulty = new FaultyClient(server.Endpoint);
        await using var held = await server.Client.LockAsync("lock");
        using var cancel = new CancellationTokenSource();
        var time = new FakeTimeProvider();
        var canceled = faulty.Client.LockAsync("lock", LongLease, cancel.Token);
        var expired = faulty.Client.LockAsync("lock", LongLease with { TimeProvider = time });
        await server.Client.UntilCountAsync("lock/", 3);
        var timed = faulty.Client.TryLockAsync("lock", TimeSpan.FromSeconds(1), LongLease);

        faulty.Cut();
        await cancel.CancelAsync();
        time.Advance(Limit);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => canceled.WaitAsync(Promptly));
        await FailsAsync(StoreError.Unavailable, expired.WaitAsync(Promptly));
        await FailsAsync(StoreError.Unavailable, timed.WaitAsync(Promptly));
        faulty.Heal();
        await server.Client.UntilCountAsync("lock/", 1).WaitAsync(Promptly);
    }

    /// <summary>Applies the first transaction at once but answers it late, and holds back all revocations.</summary>
    private sealed class StallingStore(IPaxosStoreClient store, TimeSpan stall) : IPaxosStoreClient
    {
        private int _commits;

        public TaskCompletionSource Revocations { get; } = new();

        public async Task<TransactionResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken)
        {
            var result = await store.CommitAsync(transaction, cancellationToken);
            await Task.Delay(Interlocked.Increment(ref _commits) == 1 ? stall : TimeSpan.Zero, cancellationToken);
            return result;
        }

        public async Task RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken)
        {
            await Revocations.Task.WaitAsync(cancellationToken);
            await store.RevokeLeaseAsync(leaseId, cancellationToken);
        }

        public Task<RangeResult> RangeAsync(RangeOperation operation, CancellationToken cancellationToken) =>
            store.RangeAsync(operation, cancellationToken);

        public Task<PutResult> PutAsync(PutOperation operation, CancellationToken cancellationToken) =>
            store.PutAsync(operation, cancellationToken);

        public Task<DeleteResult> DeleteAsync(DeleteOperation operation, CancellationToken cancellationToken) =>
            store.DeleteAsync(operation, cancellationToken);

        public IAsyncEnumerable<WatchBatch> WatchAsync(WatchRequest request, CancellationToken cancellationToken) =>
            store.WatchAsync(request, cancellationToken);

        public Task<LeaseGrant> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken) =>
            store.GrantLeaseAsync(timeToLive, cancellationToken);

        public Task<bool> RenewLeaseAsync(long leaseId, CancellationToken cancellationToken) =>
            store.RenewLeaseAsync(leaseId, cancellationToken);
    }
}
