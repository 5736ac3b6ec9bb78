using System.Diagnostics.Metrics;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>The gRPC call metrics, with the same names and buckets as in etcd.</summary>
internal sealed class GrpcMetrics
{
    public GrpcMetrics(IMeterFactory meters)
    {
        var meter = meters.CreateApiMeter();
        Started = meter.CreateCounter<long>("grpc_server_started_total", description: "Calls started.");
        Handled = meter.CreateCounter<long>("grpc_server_handled_total", description: "Calls completed, by status.");
        Duration = meter.CreateHistogram<double>(
            "grpc_server_handling_seconds",
            "s",
            "Duration of calls.",
            advice: new() { HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] }
        );
        BytesReceived = meter.Counter("etcd_network_client_grpc_received_bytes_total", "Bytes received from clients.");
        BytesSent = meter.Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients.");
    }

    public Counter<long> Started { get; }

    public Counter<long> Handled { get; }

    public Histogram<double> Duration { get; }

    public Counter<long> BytesReceived { get; }

    public Counter<long> BytesSent { get; }
}
