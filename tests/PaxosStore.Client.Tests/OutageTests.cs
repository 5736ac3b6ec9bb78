using System.Diagnostics;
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
        using var faulty = new FaultyClient(FreeUrl());
        var watch = Stopwatch.StartNew();
        await Task.WhenAll(
            FailsAsync(StoreError.Unavailable, faulty.Client.TryLockAsync("lock", TimeSpan.Zero)),
            FailsAsync(StoreError.Unavailable, faulty.Client.TryLockAsync("lock", TimeSpan.FromMilliseconds(100)))
        );
        Assert.InRange(watch.Elapsed, TimeSpan.Zero, Promptly);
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
}
