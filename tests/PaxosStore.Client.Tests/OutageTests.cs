using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Testing;

namespace PaxosStore.Client.Tests;

/// <summary>What callers and operators see while the store is unreachable.</summary>
public class OutageTests
{
    // Far below the request timeout of these clients and the time to live of their leases.
    private static readonly TimeSpan Promptly = TimeSpan.FromSeconds(10);
    private static readonly LeaseOptions LongLease = new() { TimeToLive = Limit };

    [Fact]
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
    public async Task A_try_takes_a_free_lock_while_its_member_hangs()
    {
        await using var hanging = await ApiHost.StartAsync();
        await using var healthy = await ApiHost.StartAsync();
        hanging.Store.Stall = new TaskCompletionSource();
        using var client = new PaxosStoreClient(hanging.Endpoint, healthy.Endpoint);

        await using var held = await client.TryLockAsync("lock", TimeSpan.Zero);

        Assert.NotNull(held);
    }

    [Fact]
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

    [Fact]
    public async Task An_outage_is_logged_once_and_measured()
    {
        await using var api = await ApiHost.StartAsync();
        var measured = new ConcurrentQueue<string>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Name == PaxosStoreClient.MeterName)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((instrument, _, _, _) => measured.Enqueue(instrument.Name));
        listener.SetMeasurementEventCallback<double>(
            (instrument, _, tags, _) => measured.Enqueue($"{instrument.Name} {tags[^1].Value}")
        );
        listener.Start();
        using var log = FakeLogs.Warnings();
        using var loggers = new LoggerFactory([log]);
        using var faulty = new FaultyClient(
            new PaxosStoreClientOptions
            {
                Endpoints = [api.Endpoint],
                FailFast = true,
                LoggerFactory = loggers,
            }
        );
        var time = new FakeTimeProvider();
        var lease = await faulty.Client.CreateLeaseAsync(LongLease with { TimeProvider = time });

        faulty.Cut();
        await FailsAsync(StoreError.Unavailable, faulty.Client.GetAsync("k"));
        await FailsAsync(StoreError.Unavailable, faulty.Client.GetAsync("k"));
        time.Advance(Limit);
        await UntilAsync(() => lease.Lost.IsCancellationRequested && log.Lines().Length >= 2);

        Assert.Collection(
            log.Lines(),
            line => Assert.Contains("does not serve requests", line, StringComparison.Ordinal),
            line => Assert.Contains("is lost", line, StringComparison.Ordinal)
        );
        Assert.Contains("db.client.operation.duration Unavailable", measured);
        Assert.Contains("paxosstore.client.attempts.failed", measured);
        Assert.Contains("paxosstore.client.leases.lost", measured);
    }
}
