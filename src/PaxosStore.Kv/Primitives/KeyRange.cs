namespace PaxosStore.Kv.Primitives;

/// <summary>
/// Separates keys that have nothing to do with each other. All spaces share revisions, history, leases, watches,
/// compaction, quota and snapshots.
/// </summary>
public enum KeySpace : byte
{
    /// <summary>The keys that clients of etcd's API see.</summary>
    User = 0,

    /// <summary>ZooKeeper's nodes.</summary>
    Znodes = 1,

    /// <summary>Nodes, services, checks and sessions of Consul's API.</summary>
    Catalog = 2,
}

/// <summary>
/// A range of keys: exactly <see cref="Start"/> when <see cref="End"/> is null, every key ≥ <see cref="Start"/> when
/// <see cref="End"/> is empty, else the half-open interval. Keys are ordered by unsigned bytes.
/// </summary>
/// <param name="Start">First key.</param>
/// <param name="End">
/// Null = the single key; empty = unbounded; else the exclusive end. An end ≤ start makes an empty range.
/// </param>
public readonly record struct KeyRange(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte>? End)
{
    /// <summary>The space of the keys.</summary>
    public KeySpace Space { get; init; }

    /// <summary>The single key <paramref name="key"/>.</summary>
    public static KeyRange SingleKey(ReadOnlyMemory<byte> key) => new(key, null);

    /// <summary>Whether the range is the single key <see cref="Start"/>.</summary>
    public bool IsSingle => End is null;

    /// <summary>Whether <paramref name="key"/> lies in the range.</summary>
    public bool Contains(ReadOnlySpan<byte> key)
    {
        var fromStart = key.SequenceCompareTo(Start.Span);
        if (End is not { } end)
        {
            return fromStart == 0;
        }

        return fromStart >= 0 && (end.IsEmpty || key.SequenceCompareTo(end.Span) < 0);
    }

    /// <summary>Every key that begins with <paramref name="prefix"/>.</summary>
    public static KeyRange Prefix(ReadOnlyMemory<byte> prefix) => new(prefix, After(prefix.Span));

    /// <summary>The first key behind all that begin with <paramref name="prefix"/>; empty when there is none.</summary>
    internal static byte[] After(ReadOnlySpan<byte> prefix)
    {
        var length = prefix.LastIndexOfAnyExcept((byte)0xFF) + 1;
        if (length == 0)
        {
            return [];
        }

        var end = prefix[..length].ToArray();
        end[^1]++;
        return end;
    }

    /// <summary>
    /// A key as the state holds it: behind the number of its space. So the same tree and the same history hold all
    /// spaces.
    /// </summary>
    internal static byte[] Inner(KeySpace space, ReadOnlySpan<byte> key) => [(byte)space, .. key];

    /// <summary>
    /// The same for the key of a record: a user's key stands there alone, any other key behind its space.
    /// </summary>
    /// <exception cref="FormatException">The space is missing or unknown.</exception>
    internal static byte[] Inner(bool ofUser, ReadOnlySpan<byte> key)
    {
        if (ofUser)
        {
            return Inner(KeySpace.User, key);
        }

        return !key.IsEmpty && ByteReader.Space(key[0]) != KeySpace.User
            ? key.ToArray()
            : throw new FormatException("the space of a key is missing");
    }

    /// <summary>The range of keys as the state holds them.</summary>
    internal KeyRange ToInner()
    {
        var start = Inner(Space, Start.Span);
        return End is not { } end
            ? SingleKey(start)
            : new KeyRange(start, end.IsEmpty ? new[] { (byte)(Space + 1) } : Inner(Space, end.Span));
    }
}
