namespace PaxosStore.Kv.Primitives;

/// <summary>
/// A namespace for keys. All key spaces share revisions, history, leases, watches, compaction, quota and snapshots.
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

/// <summary>A single key or a half-open range of keys. Keys are compared as unsigned bytes.</summary>
/// <param name="Start">First key.</param>
/// <param name="End">
/// The exclusive end, null for a single key, or empty for no upper bound. An end that is not greater than the start
/// gives an empty range.
/// </param>
public readonly record struct KeyRange(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte>? End)
{
    /// <summary>The space of the keys.</summary>
    public KeySpace Space { get; init; }

    /// <summary>Returns the range that contains only <paramref name="key"/>.</summary>
    public static KeyRange SingleKey(ReadOnlyMemory<byte> key) => new(key, null);

    /// <summary>Whether the range is the single key <see cref="Start"/>.</summary>
    public bool IsSingle => End is null;

    /// <summary>Returns whether the range contains <paramref name="key"/>.</summary>
    public bool Contains(ReadOnlySpan<byte> key)
    {
        var fromStart = key.SequenceCompareTo(Start.Span);
        if (End is not { } end)
        {
            return fromStart == 0;
        }

        return fromStart >= 0 && (end.IsEmpty || key.SequenceCompareTo(end.Span) < 0);
    }

    /// <summary>Returns the range of all keys that start with <paramref name="prefix"/>.</summary>
    public static KeyRange Prefix(ReadOnlyMemory<byte> prefix) => new(prefix, After(prefix.Span));

    /// <summary>
    /// Returns the exclusive upper bound of the keys with <paramref name="prefix"/>, or an empty array if there is
    /// none.
    /// </summary>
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
    /// Returns the internal key: the key prefixed with its key space. This lets one tree and one history hold all key
    /// spaces.
    /// </summary>
    internal static byte[] InternalKey(KeySpace space, ReadOnlySpan<byte> key) => [(byte)space, .. key];

    /// <summary>
    /// Converts a serialized key to an internal key. Only user keys are serialized without their key space.
    /// </summary>
    /// <exception cref="FormatException">The space is missing or unknown.</exception>
    internal static byte[] InternalKey(bool isUserKey, ReadOnlySpan<byte> key)
    {
        if (isUserKey)
        {
            return InternalKey(KeySpace.User, key);
        }

        return !key.IsEmpty && ByteReader.Space(key[0]) != KeySpace.User
            ? key.ToArray()
            : throw new FormatException("the space of a key is missing");
    }

    /// <summary>Converts this range to a range of internal keys.</summary>
    internal KeyRange ToInternal()
    {
        var start = InternalKey(Space, Start.Span);
        return End is not { } end
            ? SingleKey(start)
            : new KeyRange(start, end.IsEmpty ? new[] { (byte)(Space + 1) } : InternalKey(Space, end.Span));
    }
}
