using PaxosStore.Api.Admin;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Dashboard.Cluster;

/// <summary>The load of one member at one time. NaN stands for no value.</summary>
internal readonly record struct LoadSample(ulong Member, double RequestsPerSecond, double RequestMs, double FlushMs);

/// <summary>The requests of one client at all members, per second.</summary>
/// <param name="Client">The client.</param>
/// <param name="Prefix">The prefix that it asks for most.</param>
/// <param name="Requests">The requests.</param>
/// <param name="Bytes">The bytes.</param>
/// <param name="Errors">The errors.</param>
internal sealed record ClientLoad(Author Client, string Prefix, double Requests, double Bytes, double Errors);

/// <summary>
/// Records the timeline, and the load that each member reports. It runs from the member's start, so that a page has the
/// last hour when it opens.
/// </summary>
internal sealed class ClusterRecorder : IDisposable
{
    public const int MaxSamples = 3600 / TicksPerSample;
    public const int TicksPerSample = 5;

    private const int MaxClients = 6;
    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);

    private readonly IKvStore _store;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private readonly Queue<LoadSample[]> _samples = new();
    private readonly ClusterTimeline _timeline = new();
    private long _ticks;

    public ClusterRecorder(IKvStore store, TimeProvider time)
    {
        _store = store;
        _time = time;
        _timer = time.CreateTimer(_ => Record(), null, Tick, Tick);
    }

    /// <summary>Returns the busiest clients of all reachable members.</summary>
    public static ClientLoad[] FindBusiest(IEnumerable<MemberInfo> members)
    {
        var loads =
            from member in members
            let top = ReportOf(member)?.Top
            from row in top?.Rows ?? []
            let seconds = Math.Max(1, top.Seconds)
            select new ClientLoad(
                row.Client.ToAuthor(),
                row.Prefix,
                row.Requests / seconds,
                row.Bytes / seconds,
                row.Errors / seconds
            );
        return
        [
            .. loads
                .GroupBy(load => load.Client)
                .Select(client =>
                    client.MaxBy(load => load.Requests)! with
                    {
                        Requests = client.Sum(load => load.Requests),
                        Bytes = client.Sum(load => load.Bytes),
                        Errors = client.Sum(load => load.Errors),
                    }
                )
                .OrderByDescending(load => load.Requests)
                .Take(MaxClients),
        ];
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

    private static LoadReport? ReportOf(MemberInfo member) =>
        member.IsUnreachable ? null : HealthMonitor.ReadReport(member);

    private void Record()
    {
        if (!_store.HasState)
        {
            return;
        }

        lock (_lock)
        {
            var status = _store.Status;
            _timeline.Observe(_time.GetUtcNow(), status);
            if (++_ticks % TicksPerSample != 0)
            {
                return;
            }

            _samples.Enqueue([
                .. from member in status.Members
                let report = ReportOf(member)
                where report is not null
                select new LoadSample(
                    member.Id,
                    report.RequestsPerSecond,
                    report.HasRequestMs ? report.RequestMs : double.NaN,
                    report.HasFlushMs ? report.FlushMs : double.NaN
                ),
            ]);
            if (_samples.Count > MaxSamples)
            {
                _samples.Dequeue();
            }
        }
    }
}
