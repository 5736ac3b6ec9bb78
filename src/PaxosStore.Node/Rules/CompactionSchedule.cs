using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Rules;

/// <summary>
/// Computes the revision to compact to under a retention policy. Revisions have no timestamps, so the schedule samples
/// the current revision periodically. It keeps at most one interval more history than required, never less.
/// </summary>
internal sealed class CompactionSchedule
{
    private const int SamplesPerRetention = 10;

    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxInterval = TimeSpan.FromHours(1) / SamplesPerRetention;

    // As in etcd. Programs ship retentions of as few as ten revisions, and rely on the time between two compactions.
    private static readonly TimeSpan RevisionInterval = TimeSpan.FromMinutes(5);

    private readonly Queue<(TimeSpan At, long Revision)> _samples = [];
    private Retention _retention;
    private TimeSpan _nextSampleAt;
    private long _newestSample;
    private long _expired;

    /// <summary>Returns the time between two samples.</summary>
    public static TimeSpan Interval(Retention retention) =>
        IsRevisionMode(retention)
            ? RevisionInterval
            : new(Math.Clamp(retention.Age.Ticks / SamplesPerRetention, MinInterval.Ticks, MaxInterval.Ticks));

    /// <summary>Returns the revision to compact to, or 0 to keep everything.</summary>
    /// <param name="retention">The retention in effect.</param>
    /// <param name="now">Elapsed time; never decreases.</param>
    /// <param name="revision">The store's revision at that time.</param>
    public long Target(Retention retention, TimeSpan now, long revision)
    {
        if (retention != _retention)
        {
            _retention = retention;
            _nextSampleAt = IsRevisionMode(retention) ? now + RevisionInterval : now;
            _newestSample = 0;
            _expired = 0;
        }

        if (now >= _nextSampleAt)
        {
            _nextSampleAt = now + Interval(retention);
            _newestSample = revision;
            _samples.Enqueue((now, revision));
        }

        while (_samples.Count > 0 && now - _samples.Peek().At >= retention.Age)
        {
            _expired = _samples.Dequeue().Revision;
        }

        return retention.IsAutomatic ? Math.Clamp(_newestSample - retention.Revisions, 0, _expired) : 0;
    }

    private static bool IsRevisionMode(Retention retention) => retention is { Age.Ticks: 0, Revisions: > 0 };
}
