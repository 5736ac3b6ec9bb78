using System.Diagnostics.Metrics;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>The metric that counts the open watchers of all watch streams of a member.</summary>
internal sealed class WatcherCount
{
    private long _count;

    public WatcherCount(IMeterFactory meters) =>
        meters
            .CreateApiMeter()
            .Gauge("etcd_debugging_mvcc_watcher_total", "Number of watchers.", () => Volatile.Read(ref _count));

    public void Add(int watchers) => Interlocked.Add(ref _count, watchers);
}
