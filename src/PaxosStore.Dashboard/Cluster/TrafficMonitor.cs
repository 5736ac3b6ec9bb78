using System.Diagnostics.Metrics;
using PaxosStore.Dashboard.Common;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>The number of requests and their total duration.</summary>
internal readonly record struct Tally(long Count, double Milliseconds)
{
    /// <summary>Returns the increase since an earlier tally. ZooKeeper's <c>srst</c> resets its tally.</summary>
    public Tally Since(Tally earlier) =>
        Count < earlier.Count ? this : new(Count - earlier.Count, Milliseconds - earlier.Milliseconds);

    /// <summary>Gets the mean duration, or NaN if there was no request.</summary>
    public double MeanMs => Count == 0 ? double.NaN : Milliseconds / Count;
}

/// <summary>This member's traffic during one interval.</summary>
internal sealed record TrafficSample(TimeSpan Duration, Tally Etcd, Tally Consul, Tally ZooKeeper, Tally Flushes);

/// <summary>
/// Samples this member's request metrics for the charts. It listens only while somebody looks at them, and for a few
/// minutes afterwards, because a listener adds work to every request.
/// </summary>
/// <param name="serverMeters">The server's factory, which tells its meters from those of other hosts.</param>
internal sealed class TrafficMonitor(IMeterFactory serverMeters, OptionalApis apis, TimeProvider time)
{
    public const int MaxSamples = 61;
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly Queue<TrafficSample> _samples = new();
    private readonly Accumulator _etcd = new();
    private readonly Accumulator _consul = new();
    private readonly Accumulator _flushes = new();
    private long _readAt;
    private bool _isListening;

    /// <summary>Returns the samples, oldest first, and starts or continues to listen.</summary>
    public TrafficSample[] Read()
    {
        lock (_lock)
        {
            _readAt = time.GetTimestamp();
            if (!_isListening)
            {
                _isListening = true;
                _ = Task.Run(ListenAsync);
            }

            return [.. _samples];
        }
    }

    private Tally ZooKeeperTotal =>
        apis.ZooKeeperClients?.Total.Stats is { } stats ? new Tally(stats.Answered, stats.SumMs) : default;

    private async Task ListenAsync()
    {
        using var listener = new MeterListener { InstrumentPublished = Subscribe };
        listener.SetMeasurementEventCallback<long>((_, count, _, state) => ((Accumulator)state!).Add(count, 0));
        listener.SetMeasurementEventCallback<double>(RecordDuration);
        listener.Start();

        TrafficSample sample;
        var zooKeeper = ZooKeeperTotal;
        do
        {
            var start = time.GetTimestamp();
            var before = zooKeeper;
            await Task.Delay(Interval, time);
            zooKeeper = ZooKeeperTotal;
            sample = new(
                time.GetElapsedTime(start),
                _etcd.Take(),
                _consul.Take(),
                zooKeeper.Since(before),
                _flushes.Take()
            );
        } while (TryAdd(sample));
    }

    private bool TryAdd(TrafficSample sample)
    {
        lock (_lock)
        {
            _samples.Enqueue(sample);
            _isListening = time.GetElapsedTime(_readAt) < IdleTimeout;
            while (_samples.Count > (_isListening ? MaxSamples : 0))
            {
                _samples.Dequeue();
            }

            return _isListening;
        }
    }

    private void Subscribe(Instrument instrument, MeterListener listener)
    {
        var accumulator = instrument.Name switch
        {
            "grpc_server_handling_seconds" => _etcd,
            "paxosstore_consul_requests_total" => _consul,
            "etcd_disk_wal_fsync_duration_seconds" => _flushes,
            _ => null,
        };
        if (accumulator is not null && instrument.Meter.Scope == serverMeters)
        {
            listener.EnableMeasurementEvents(instrument, accumulator);
        }
    }

    private static void RecordDuration(
        Instrument instrument,
        double seconds,
        ReadOnlySpan<KeyValuePair<string, object?>> tags,
        object? state
    )
    {
        // The duration of a stream is not a latency.
        foreach (var tag in tags)
        {
            if (tag is { Key: "grpc_type", Value: not "unary" })
            {
                return;
            }
        }

        ((Accumulator)state!).Add(1, seconds);
    }

    private sealed class Accumulator
    {
        private long _count;
        private long _microseconds;

        public void Add(long count, double seconds)
        {
            Interlocked.Add(ref _count, count);
            Interlocked.Add(ref _microseconds, (long)(seconds * 1e6));
        }

        public Tally Take() =>
            new(Interlocked.Exchange(ref _count, 0), Interlocked.Exchange(ref _microseconds, 0) / 1e3);
    }
}
