using System.Diagnostics;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Finds the longest time between two replies to any of some busy clients. It is thread-safe.</summary>
internal sealed class PauseMeter
{
    private readonly Lock _gate = new();
    private long _lastAt;

    public double LongestMs { get; private set; }

    public void OnReply()
    {
        lock (_gate)
        {
            var now = Stopwatch.GetTimestamp();
            LongestMs =
                _lastAt == 0 ? 0 : Math.Max(LongestMs, Stopwatch.GetElapsedTime(_lastAt, now).TotalMilliseconds);
            _lastAt = now;
        }
    }
}
