namespace PaxosStore.Diagnostics;

/// <summary>The median and the 99th percentile of some durations, each within a tenth of its value.</summary>
public readonly record struct Latency(TimeSpan P50, TimeSpan P99);

/// <summary>Counts durations in logarithmic buckets. Thread-safe, and recording takes no lock.</summary>
public sealed class LatencyHistogram
{
    // From a microsecond to four minutes.
    private const int BucketsPerDoubling = 4;
    private const int Buckets = 28 * BucketsPerDoubling;

    private readonly long[] _counts = new long[Buckets];
    private readonly Lookback<long[]> _earlier = new(TimeSpan.FromSeconds(10), new long[Buckets]);
    private readonly Lock _gate = new();

    /// <summary>Counts a duration.</summary>
    public void Record(TimeSpan duration)
    {
        var bucket = (int)(Math.Log2(Math.Max(1, duration.TotalMicroseconds)) * BucketsPerDoubling);
        Interlocked.Increment(ref _counts[Math.Min(bucket, Buckets - 1)]);
    }

    /// <summary>Describes the last ten seconds, or returns null if they had no duration. Call it regularly.</summary>
    /// <param name="now">A monotonic time.</param>
    public Latency? Read(TimeSpan now)
    {
        lock (_gate)
        {
            long[] counts = [.. _counts];
            long[] recent = [.. counts.Zip(_earlier.Advance(now, counts).Value, (count, before) => count - before)];
            return recent.Sum() == 0 ? null : new Latency(FindPercentile(recent, 0.5), FindPercentile(recent, 0.99));
        }
    }

    private static TimeSpan FindPercentile(long[] counts, double share)
    {
        var rank = counts.Sum() * share;
        var bucket = 0;
        for (var seen = counts[0]; seen < rank; seen += counts[bucket])
        {
            bucket++;
        }

        return TimeSpan.FromMicroseconds(Math.Pow(2, (bucket + 0.5) / BucketsPerDoubling));
    }
}
