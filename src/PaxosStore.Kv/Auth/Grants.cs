using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>The internal keys from <paramref name="Start"/> up to, but not including, <paramref name="End"/>.</summary>
internal readonly record struct Interval(byte[] Start, byte[] End)
{
    public bool IsEmpty => ByteOrder.Instance.Compare(Start, End) >= 0;

    /// <summary>Converts a range. A single key becomes the interval from the key to its immediate successor.</summary>
    public static Interval Of(in KeyRange range)
    {
        var start = KeyRange.InternalKey(range.Space, range.Start.Span);
        return range.End switch
        {
            null => new Interval(start, [.. start, 0]),
            { IsEmpty: true } => new Interval(start, [(byte)(range.Space + 1)]),
            { } end => new Interval(start, KeyRange.InternalKey(range.Space, end.Span)),
        };
    }
}

/// <summary>A key that can be compared with the bounds of an <see cref="Interval"/> without a copy.</summary>
internal readonly record struct SpacedKey(KeySpace Space, ReadOnlyMemory<byte> Name)
{
    public static SpacedKey Of(byte[] internalKey) => new((KeySpace)internalKey[0], internalKey.AsMemory(1));

    /// <summary>Orders this key and an internal key. An empty array comes before all keys.</summary>
    public int CompareWith(byte[] bound) =>
        bound.Length == 0 ? 1
        : (byte)Space != bound[0] ? (byte)Space - bound[0]
        : Name.Span.SequenceCompareTo(bound.AsSpan(1));
}

/// <summary>The keys that one role may read and write, as ordered, disjoint intervals.</summary>
internal sealed class Grants
{
    private readonly ImmutableArray<Interval> _read;
    private readonly ImmutableArray<Interval> _write;

    private Grants(ImmutableArray<Interval> read, ImmutableArray<Interval> write)
    {
        _read = read;
        _write = write;
    }

    public int Count => _read.Length + _write.Length;

    /// <param name="permissions">Permissions in the order of <see cref="AuthState.Compare"/>.</param>
    public static Grants Of(IEnumerable<Permission> permissions)
    {
        var sorted = permissions
            .Select(permission => (permission.Access, Keys: Interval.Of(permission.Range)))
            .Where(permission => !permission.Keys.IsEmpty)
            .ToList();
        return new Grants(Merge(With(Access.Read)), Merge(With(Access.Write)));

        IEnumerable<Interval> With(Access access) =>
            sorted.Where(permission => permission.Access.HasFlag(access)).Select(permission => permission.Keys);
    }

    /// <summary>Returns the union of some grants. It shares their keys.</summary>
    public static Grants Of(IReadOnlyList<Grants> all)
    {
        return new Grants(MergeAll(grants => grants._read), MergeAll(grants => grants._write));

        ImmutableArray<Interval> MergeAll(Func<Grants, IEnumerable<Interval>> select) =>
            Merge(all.SelectMany(select).OrderBy(keys => keys.Start, ByteOrder.Instance));
    }

    /// <summary>
    /// Returns the end of the last interval that starts before <paramref name="key"/>, or at it if
    /// <paramref name="isInclusive"/>. Returns an empty array if there is none.
    /// </summary>
    /// <param name="access">Either read or write.</param>
    public byte[] FindEnd(Access access, SpacedKey key, bool isInclusive)
    {
        var intervals = access == Access.Read ? _read : _write;
        var (low, high) = (0, intervals.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            var order = key.CompareWith(intervals[middle].Start);
            (low, high) = order > 0 || (order == 0 && isInclusive) ? (middle + 1, high) : (low, middle);
        }

        return low == 0 ? [] : intervals[low - 1].End;
    }

    private static ImmutableArray<Interval> Merge(IEnumerable<Interval> sorted)
    {
        var union = ImmutableArray.CreateBuilder<Interval>();
        foreach (var next in sorted)
        {
            if (union.Count == 0 || ByteOrder.Instance.Compare(next.Start, union[^1].End) > 0)
            {
                union.Add(next);
            }
            else if (ByteOrder.Instance.Compare(next.End, union[^1].End) > 0)
            {
                union[^1] = union[^1] with { End = next.End };
            }
        }

        return union.DrainToImmutable();
    }
}

/// <summary>
/// The union of the grants of some roles. It asks each role and stores nothing, so any number of users can share them.
/// </summary>
/// <param name="roles">All roles of the store.</param>
/// <param name="names">The roles of the caller.</param>
/// <param name="other">Grants that belong to no role, or null.</param>
internal readonly struct GrantUnion(
    ImmutableSortedDictionary<string, AuthRole> roles,
    ImmutableArray<string> names,
    Grants? other
)
{
    /// <summary>
    /// Returns whether the whole range is allowed. As in etcd, a range whose end is not after its start is allowed if
    /// the grants enclose both bounds.
    /// </summary>
    public bool Allows(Access access, in KeyRange range)
    {
        var (start, end) = GetBounds(range);
        var isEmpty = range.End is { IsEmpty: false } && start.Name.Span.SequenceCompareTo(end.Name.Span) >= 0;
        return isEmpty
            ? Covers(access, end, start, mayStartAtFrom: false, includesTo: true)
            : Covers(access, start, end, mayStartAtFrom: true, includesTo: range.IsSingle);
    }

    /// <summary>Returns whether two internal keys and all keys between them are allowed.</summary>
    public bool AllowsAll(Access access, byte[] first, byte[] last) =>
        Covers(access, SpacedKey.Of(first), SpacedKey.Of(last), mayStartAtFrom: true, includesTo: true);

    /// <summary>Returns whether at least one key of a non-empty range is readable.</summary>
    public bool AllowsReadingAny(in KeyRange range)
    {
        var (start, end) = GetBounds(range);
        return start.CompareWith(FindEnd(Access.Read, end, isInclusive: range.IsSingle)) < 0;
    }

    private static (SpacedKey Start, SpacedKey End) GetBounds(in KeyRange range) =>
        (
            new(range.Space, range.Start),
            range.End is { IsEmpty: true } ? new(range.Space + 1, default) : new(range.Space, range.End ?? range.Start)
        );

    /// <summary>
    /// Returns whether the grants cover all keys between two bounds. It copies no key, and compares a key only with
    /// grants, whose length an administrator controls. Each renewal of a lease checks the lease's keys here, so a copy
    /// would let a request of a few bytes make every member copy the longest key.
    /// </summary>
    private bool Covers(Access access, SpacedKey from, SpacedKey to, bool mayStartAtFrom, bool includesTo)
    {
        foreach (var needed in (ReadOnlySpan<Access>)[Access.Read, Access.Write])
        {
            if ((access & needed) == 0)
            {
                continue;
            }

            var reached = FindEnd(needed, from, mayStartAtFrom);
            while (includesTo ? to.CompareWith(reached) >= 0 : to.CompareWith(reached) > 0)
            {
                // The grants found so far end inside the range, but another role may cover the rest: one role with [a,
                // m) and another with [m, z) together allow [a, z).
                var next =
                    from.CompareWith(reached) > 0 ? [] : FindEnd(needed, SpacedKey.Of(reached), isInclusive: true);
                if (ByteOrder.Instance.Compare(next, reached) <= 0)
                {
                    return false;
                }

                reached = next;
            }
        }

        return true;
    }

    private byte[] FindEnd(Access access, SpacedKey key, bool isInclusive)
    {
        var furthest = other?.FindEnd(access, key, isInclusive) ?? [];
        foreach (var name in names)
        {
            var end = roles.TryGetValue(name, out var role) ? role.Grants.FindEnd(access, key, isInclusive) : [];
            furthest = ByteOrder.Instance.Compare(end, furthest) > 0 ? end : furthest;
        }

        return furthest;
    }
}
