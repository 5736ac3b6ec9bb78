using Google.Protobuf;
using Microsoft.Extensions.Hosting;
using PaxosStore.Api.Admin;
using PaxosStore.Kv;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Summarizes this member's load and health for its peers, so that each can show the whole cluster.</summary>
internal sealed class LoadReporter(
    IKvStore store,
    RequestMonitor monitor,
    HealthMonitor health,
    SelfObserver self,
    TimeProvider time
) : BackgroundService
{
    private const int MaxClients = 8;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private (long Count, double Seconds) _reportedFlushes;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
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
            Self = health.Sample(),
        };
        if (total.Timed > 0)
        {
            report.RequestMs = total.Time.TotalMilliseconds / total.Timed;
        }

        var flushes = self.FlushTotals;
        if (flushes.Count - _reportedFlushes.Count is > 0 and var count)
        {
            report.FlushMs = (flushes.Seconds - _reportedFlushes.Seconds) * 1e3 / count;
        }

        _reportedFlushes = flushes;
        return report;
    }
}
