using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// A set of keys as ordered, disjoint intervals. Adjacent intervals are merged. Keys are ordered by unsigned bytes.
/// </summary>
internal sealed class RangeSet
{
    private readonly ImmutableArray<Interval> _intervals;

    private RangeSet(ImmutableArray<Interval> intervals) => _intervals = intervals;

    public static RangeSet Empty { get; } = new([]);

    /// <summary>Returns the union of <paramref name="ranges"/>, ignoring empty ranges.</summary>
    public static RangeSet Of(IEnumerable<KeyRange> ranges)
    {
        var sorted = new List<Interval>();
        foreach (var range in ranges)
        {
            var interval = Interval.Of(range);
            if (!interval.IsEmpty)
            {
                sorted.Add(interval);
            }
        }

        if (sorted.Count == 0)
        {
            return Empty;
        }

        sorted.Sort((x, y) => x.Start.AsSpan().SequenceCompareTo(y.Start));
        var union = ImmutableArray.CreateBuilder<Interval>();
        var last = sorted[0];
        foreach (var next in sorted)
        {
            if (last.End is { } end && next.Start.AsSpan().SequenceCompareTo(end) > 0)
            {
                union.Add(last);
                last = next;
            }
            else if (last.End is not null && (next.End is null || next.End.AsSpan().SequenceCompareTo(last.End) > 0))
            {
                last = last with { End = next.End };
            }
        }

        union.Add(last);
        return new RangeSet(union.ToImmutable());
    }

    /// <summary>
    /// Returns whether the set contains every key of <paramref name="range"/>. As in etcd, an empty range is covered if
    /// one interval contains it with its start and end swapped.
    /// </summary>
    public bool Covers(in KeyRange range)
    {
        var requested = Interval.Of(range);
        if (requested.IsEmpty)
        {
            return FindLast(requested.End!, inclusive: false) is { } around
                && (around.End is null || around.End.AsSpan().SequenceCompareTo(requested.Start) > 0);
        }

        // Only the last interval that begins at or before the start can hold the range.
        if (FindLast(requested.Start, inclusive: true) is not { } found)
        {
            return false;
        }

        return found.End is null
            || (requested.End is not null && requested.End.AsSpan().SequenceCompareTo(found.End) <= 0);
    }

    /// <summary>Returns whether the set intersects a non-empty range.</summary>
    public bool Overlaps(in KeyRange range)
    {
        if (_intervals.IsEmpty)
        {
            return false;
        }

        var requested = Interval.Of(range);
        var last = requested.End is null ? _intervals[^1] : FindLast(requested.End, inclusive: false);
        return last is { } found && (found.End is null || found.End.AsSpan().SequenceCompareTo(requested.Start) > 0);
    }

    /// <summary>
    /// Returns the last interval that starts before <paramref name="key"/>, or at it if <paramref name="inclusive"/> is
    /// true.
    /// </summary>
    private Interval? FindLast(byte[] key, bool inclusive)
    {
        var low = 0;
        var high = _intervals.Length;
        while (low < high)
        {
            var middle = (low + high) / 2;
            var order = _intervals[middle].Start.AsSpan().SequenceCompareTo(key);
            if (order < 0 || (order == 0 && inclusive))
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low == 0 ? null : _intervals[low - 1];
    }

    /// <param name="Start">First key.</param>
    /// <param name="End">First key after the interval; null when it has no end.</param>
    private readonly record struct Interval(byte[] Start, byte[]? End)
    {
        public bool IsEmpty => End is not null && Start.AsSpan().SequenceCompareTo(End) >= 0;

        /// <summary>
        /// Converts a range. A single key becomes the interval from the key to its immediate successor.
        /// </summary>
        public static Interval Of(in KeyRange keys)
        {
            var range = keys.ToInternal();
            var start = range.Start.ToArray();
            if (range.End is not { } end)
            {
                return new Interval(start, [.. start, 0]);
            }

            return new Interval(start, end.IsEmpty ? null : end.ToArray());
        }
    }
}
