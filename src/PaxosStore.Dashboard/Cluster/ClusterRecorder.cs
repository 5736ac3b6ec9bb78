using PaxosStore.Kv;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>The load of one member at one time, with the 99th percentiles. NaN stands for no value.</summary>
internal readonly record struct LoadSample(ulong Member, double RequestsPerSecond, double RequestMs, double FlushMs)
{
    public static LoadSample Of(MemberStatus status) =>
        new(
            status.Id,
            status.Apis?.RequestsPerSecond ?? double.NaN,
            status.Apis?.Requests?.P99.TotalMilliseconds ?? double.NaN,
            status.Storage.Flushes?.Recent?.P99.TotalMilliseconds ?? double.NaN
        );
}

/// <summary>
/// Records the timeline, and the load that each member reports. It runs from the member's start, so that a page has the
/// last hour when it opens.
/// </summary>
internal sealed class ClusterRecorder : IDisposable
{
    public const int MaxSamples = 3600 / TicksPerSample;
    public const int TicksPerSample = 5;

    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);

    private readonly IKvStore _store;
    private readonly IStatusSource _source;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private readonly Queue<LoadSample[]> _samples = new();
    private readonly ClusterTimeline _timeline = new();
    private long _ticks;
    private StoreStatus? _observed;

    public ClusterRecorder(IKvStore store, IStatusSource source, TimeProvider time)
    {
        _store = store;
        _source = source;
        _time = time;
        _timer = time.CreateTimer(_ => Record(), null, Tick, Tick);
    }

    /// <summary>Returns the samples, oldest first, and the events, newest first.</summary>
    public (LoadSample[][] Samples, TimelineEntry[] Events) Read()
    {
        lock (_lock)
        {
            return ([.. _samples], [.. _timeline.Events]);
        }
    }

    public void Dispose() => _timer.Dispose();

    private static bool HasSameRoster(StoreStatus before, StoreStatus now)
    {
        return before.LeaderId == now.LeaderId && before.Members.Select(Pick).SequenceEqual(now.Members.Select(Pick));

        static (ulong, bool, bool) Pick(MemberInfo member) => (member.Id, member.IsUnreachable, member.IsDiskFull);
    }

    private void Record()
    {
        // An observation computes all rates and percentiles. Between two samples, only a timeline event needs one.
        var status = _store.Status;
        var isSampleDue = Interlocked.Increment(ref _ticks) % TicksPerSample == 0;
        if (!isSampleDue && _observed is { } before && HasSameRoster(before, status))
        {
            return;
        }

        var seen = _source.Observe();
        if (seen.Own.State is null)
        {
            return;
        }

        lock (_lock)
        {
            _timeline.Observe(_time.GetUtcNow(), seen);
            _observed = status;
            if (!isSampleDue)
            {
                return;
            }

            _samples.Enqueue([
                .. seen.GetStatuses().Where(aged => aged.IsCurrent).Select(aged => LoadSample.Of(aged.Status)),
            ]);
            if (_samples.Count > MaxSamples)
            {
                _samples.Dequeue();
            }
        }
    }
}
