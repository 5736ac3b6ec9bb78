using System.Diagnostics.Metrics;
using PaxosStore.Api.Etcd.Metrics;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>Counts the open watchers of all watch streams of a member, and the events sent to them.</summary>
internal sealed class WatchMetrics
{
    private readonly StripedCounter _events;
    private long _watchers;

    public WatchMetrics(IMeterFactory meters)
    {
        _events = new StripedCounter(meters, "etcd_debugging_mvcc_events_total", "Events sent to watchers.");
        meters
            .CreateApiMeter()
            .Gauge("etcd_debugging_mvcc_watcher_total", "Number of watchers.", () => Volatile.Read(ref _watchers));
    }

    public void AddWatchers(int count) => Interlocked.Add(ref _watchers, count);

    public void AddEvents(int count) => _events.Add(count);
}
