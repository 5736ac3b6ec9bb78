using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grpc.Core;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>
/// The gRPC call metrics, with the same names and buckets as in etcd. A call only increments a number, because the
/// library would hash all labels for each increment.
/// </summary>
internal sealed class GrpcMetrics
{
    // A client chooses its version, so only 3.0 to 3.9 get a label. The last counter is for all others.
    private const int KnownVersions = 10;

    private readonly ConcurrentQueue<MethodCounters> _methods = new();
    private readonly long[] _unaryByVersion = new long[KnownVersions + 1];
    private readonly long[] _streamsByVersion = new long[KnownVersions + 1];
    private readonly Histogram<double> _duration;

    public GrpcMetrics(IMeterFactory meters)
    {
        var meter = meters.CreateApiMeter();
        Observe("grpc_server_started_total", "Calls started.", () => _methods.Select(method => method.Started));
        Observe("grpc_server_handled_total", "Calls completed, by status.", () =>
            _methods.SelectMany(method => method.Handled)
        );
        Observe("etcd_server_client_requests_total", "Calls started, by the client's version.", () =>
            ByVersion(_unaryByVersion, "unary").Concat(ByVersion(_streamsByVersion, "stream"))
        );
        _duration = meter.CreateHistogram<double>(
            "grpc_server_handling_seconds",
            "s",
            "Duration of calls.",
            advice: new() { HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] }
        );
        BytesReceived = new(meters, "etcd_network_client_grpc_received_bytes_total", "Bytes received from clients.");
        BytesSent = new(meters, "etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients.");

        void Observe(string name, string description, Func<IEnumerable<Measurement<long>>> read) =>
            meter.CreateObservableCounter(name, () => read().Where(row => row.Value > 0), description: description);
    }

    public StripedCounter BytesReceived { get; }

    public StripedCounter BytesSent { get; }

    public static string GetGoName(StatusCode code) => code == StatusCode.Cancelled ? "Canceled" : code.ToString();

    public MethodCounters Add(IMethod method)
    {
        var counters = new MethodCounters(this, method);
        _methods.Enqueue(counters);
        return counters;
    }

    private static IEnumerable<Measurement<long>> ByVersion(long[] counts, string type) =>
        from entry in counts.Index()
        let version = entry.Index < KnownVersions ? $"3.{entry.Index}" : "unknown"
        select new Measurement<long>(entry.Item, new TagList { { "client_api_version", version }, { "type", type } });

    /// <summary>The counters of one method.</summary>
    internal sealed class MethodCounters(GrpcMetrics metrics, IMethod method)
    {
        private readonly long[] _byStatus = new long[(int)StatusCode.Unauthenticated + 1];
        private readonly KeyValuePair<string, object?>[] _tags =
        [
            new("grpc_method", method.Name),
            new("grpc_service", method.ServiceName),
            new("grpc_type", GetGoName(method.Type)),
        ];
        private long _started;

        public Measurement<long> Started => new(Volatile.Read(ref _started), _tags);

        public IEnumerable<Measurement<long>> Handled =>
            from entry in _byStatus.Index()
            where entry.Item > 0
            let code = GrpcMetrics.GetGoName((StatusCode)entry.Index)
            select new Measurement<long>(entry.Item, new TagList(_tags) { { "grpc_code", code } });

        /// <summary>Counts a new call.</summary>
        public void Start(string? clientVersion)
        {
            var byVersion = method.Type == MethodType.Unary ? metrics._unaryByVersion : metrics._streamsByVersion;
            var version = clientVersion is ['3', '.', >= '0' and <= '9' and var minor] ? minor - '0' : KnownVersions;
            Interlocked.Increment(ref byVersion[version]);
            Interlocked.Increment(ref _started);
        }

        /// <summary>Counts a finished call. Its time is null if it has waited for other clients.</summary>
        public void End(StatusCode status, TimeSpan? time)
        {
            Interlocked.Increment(ref _byStatus[(int)status]);
            if (time is { } duration)
            {
                metrics._duration.Record(duration.TotalSeconds, _tags);
            }
        }

        private static string GetGoName(MethodType type) =>
            type switch
            {
                MethodType.Unary => "unary",
                MethodType.ServerStreaming => "server_stream",
                _ => "bidi_stream",
            };
    }
}
