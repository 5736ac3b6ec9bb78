using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace PaxosStore.Client;

/// <summary>The traces and metrics of all clients in the process. They contain no keys or values.</summary>
internal static class Telemetry
{
    private static readonly Meter Meter = new(PaxosStoreClient.MeterName);

    internal static ActivitySource Tracing { get; } = new(PaxosStoreClient.ActivitySourceName);

    internal static Histogram<double> RequestDuration { get; } =
        Meter.CreateHistogram(
            "db.client.operation.duration",
            unit: "s",
            "The duration of requests, with all their retries.",
            tags: null,
            new InstrumentAdvice<double> { HistogramBucketBoundaries = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10] }
        );

    internal static Counter<long> FailedAttempts { get; } =
        Meter.CreateCounter<long>(
            "paxosstore.client.attempts.failed",
            unit: "{attempt}",
            "The attempts that found a member unavailable."
        );

    internal static UpDownCounter<long> HeldLeases { get; } =
        Meter.CreateUpDownCounter<long>(
            "paxosstore.client.leases.held",
            unit: "{lease}",
            "The leases that renew themselves, including those of locks and their waiters."
        );

    internal static Counter<long> LostLeases { get; } =
        Meter.CreateCounter<long>(
            "paxosstore.client.leases.lost",
            unit: "{lease}",
            "The leases that ended before their holder released them."
        );
}
