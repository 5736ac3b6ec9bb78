using System.Diagnostics.Metrics;
using Google.Protobuf;
using Microsoft.Extensions.Hosting;
using PaxosStore.Api.Etcd.Services;
using PaxosStore.Kv;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Summarizes this member's load for its peers, so that each dashboard can show the whole cluster.</summary>
internal sealed class LoadReporter(IKvStore store, RequestMonitor monitor, IMeterFactory meters, TimeProvider time)
    : BackgroundService
{
    private const int MaxClients = 8;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private long _flushes;
    private long _flushMicroseconds;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var listener = new MeterListener { InstrumentPublished = Subscribe };
        listener.SetMeasurementEventCallback<double>((_, seconds, _, _) => OnFlush(seconds));
        listener.Start();

        using var timer = new PeriodicTimer(Interval, time);
        using var stop = stoppingToken.Register(timer.Dispose);
        while (await timer.WaitForNextTickAsync(CancellationToken.None))
        {
            store.PublishLoad(CreateReport().ToByteArray());
        }
    }

    private static RequestCounts Sum(IEnumerable<RequestRow> rows) =>
        rows.Aggregate(default(RequestCounts), (sum, row) => sum.Add(row.Counts));

    private LoadReport CreateReport()
    {
        var (duration, rows) = monitor.Table.Read();
        var busiest = rows.GroupBy(row => row.Client)
            .Select(client => client.MaxBy(row => row.Counts.Requests) with { Counts = Sum(client) })
            .OrderByDescending(row => row.Counts.Requests)
            .Take(MaxClients);
        var total = Sum(rows);
        var report = new LoadReport
        {
            Top = LoadService.ToWire(duration, busiest),
            RequestsPerSecond = total.Requests / duration.TotalSeconds,
        };
        if (total.Timed > 0)
        {
            report.RequestMs = total.Time.TotalMilliseconds / total.Timed;
        }

        if (Interlocked.Exchange(ref _flushes, 0) is > 0 and var flushes)
        {
            report.FlushMs = Interlocked.Exchange(ref _flushMicroseconds, 0) / 1e3 / flushes;
        }

        return report;
    }

    private void Subscribe(Instrument instrument, MeterListener listener)
    {
        if (instrument.Name == "etcd_disk_wal_fsync_duration_seconds" && instrument.Meter.Scope == meters)
        {
            listener.EnableMeasurementEvents(instrument);
        }
    }

    private void OnFlush(double seconds)
    {
        Interlocked.Add(ref _flushMicroseconds, (long)(seconds * 1e6));
        Interlocked.Increment(ref _flushes);
    }
}
