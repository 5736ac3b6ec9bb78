using PaxosStore.Kv;

namespace PaxosStore.Dashboard.Common;

/// <summary>The time since an event.</summary>
/// <param name="Elapsed">The elapsed time.</param>
/// <param name="IsLowerBound">Whether the event may be much older.</param>
public readonly record struct Age(TimeSpan Elapsed, bool IsLowerBound = false)
{
    /// <inheritdoc/>
    public override string ToString() =>
        this switch
        {
            { IsLowerBound: true } => $"over {Format.Duration(Elapsed)} ago",
            { Elapsed.TotalSeconds: < 1 } => "just now",
            _ => $"{Format.Duration(Elapsed)} ago",
        };
}

/// <summary>Estimates the age of a revision from samples of when this member applied it.</summary>
internal sealed class RevisionClock : IDisposable
{
    private const int MaxSamples = 2048;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly IKvStore _store;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private readonly List<Sample> _samples = [];

    public RevisionClock(IKvStore store, TimeProvider time)
    {
        _store = store;
        _time = time;
        _timer = time.CreateTimer(_ => TakeSample(), null, Interval, Interval);
    }

    public Age AgeOf(long revision)
    {
        lock (_lock)
        {
            var index = _samples.BinarySearch(new Sample(revision, 0), Sample.ByRevision);
            index = index < 0 ? ~index : index;
            return index == _samples.Count
                ? default
                : new Age(_time.GetElapsedTime(_samples[index].Timestamp), IsLowerBound: index == 0);
        }
    }

    public void Dispose() => _timer.Dispose();

    private void TakeSample()
    {
        if (!_store.HasState)
        {
            return;
        }

        lock (_lock)
        {
            var revision = _store.View.Revision;
            if (_samples.Count > 0 && _samples[^1].Revision >= revision)
            {
                return;
            }

            _samples.Add(new Sample(revision, _time.GetTimestamp()));
            if (_samples.Count > MaxSamples)
            {
                _samples.RemoveAt(FindSampleToEvict());
            }
        }
    }

    /// <summary>Finds the sample whose removal causes the smallest error relative to its age.</summary>
    private int FindSampleToEvict()
    {
        var now = _samples[^1].Timestamp;
        return Enumerable
            .Range(1, _samples.Count - 2)
            .MinBy(i =>
                (double)(_samples[i + 1].Timestamp - _samples[i - 1].Timestamp) / (now - _samples[i].Timestamp)
            );
    }

    private sealed record Sample(long Revision, long Timestamp)
    {
        public static readonly Comparer<Sample> ByRevision = Comparer<Sample>.Create(
            (x, y) => x.Revision.CompareTo(y.Revision)
        );
    }
}
