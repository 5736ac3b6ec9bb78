using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Testing;

namespace PaxosStore.Client.Tests;

/// <summary>The client's logs, metrics and spans.</summary>
[Collection(nameof(ExclusiveCollection))]
public class TelemetryTests
{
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
        var lease = await faulty.Client.CreateLeaseAsync(new LeaseOptions { TimeToLive = Limit, TimeProvider = time });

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

    [Fact]
    public async Task Failover_from_dead_and_leaderless_members_is_traced_as_one_span()
    {
        await using var leaderless = await ApiHost.StartAsync();
        await using var healthy = await ApiHost.StartAsync();
        leaderless.Store.LeaderId = 0;
        var spans = new List<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == PaxosStoreClient.ActivitySourceName,
            Sample = (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = spans.Add,
        };
        ActivitySource.AddActivityListener(listener);
        using var client = new PaxosStoreClient(FreeUrl(), leaderless.Endpoint, healthy.Endpoint);

        await client.Auth.AddRoleAsync("role");

        Assert.Contains("role", healthy.Store.View.Auth.Roles.Keys);
        Assert.Equal(
            3,
            Assert.Single(spans, span => span.OperationName == "AuthRoleAdd").GetTagItem("paxosstore.attempts")
        );
    }
}
