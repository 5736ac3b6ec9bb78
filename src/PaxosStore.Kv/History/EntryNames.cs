using System.Text;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.History;

/// <summary>Translates between internal keys and the names that people know.</summary>
internal static class EntryNames
{
    /// <summary>
    /// Returns the key, the path, or a name such as <c>service/NODE/ID</c>. Returns null for the records that the store
    /// keeps for itself, such as indexes, and for those whose keys are secrets.
    /// </summary>
    public static ReadOnlyMemory<byte>? Of(KeyVersion version)
    {
        switch (version.Key)
        {
            case [(byte)KeySpace.User, ..]:
                return version.Name;
            case [(byte)KeySpace.Znodes, ZnodeKeys.Nodes or ZnodeKeys.BuiltIn, ..] when !IsQuotaUsage(version.Key):
                return WithSlashes([], version.Key.AsSpan(2));
            case [(byte)KeySpace.Catalog, CatalogKeys.Nodes, .., 0]:
                return WithSlashes("node/"u8, version.Key.AsSpan()[2..^1]);
            case [(byte)KeySpace.Catalog, CatalogKeys.Services, .., 0]:
                return WithSlashes("service/"u8, version.Key.AsSpan()[2..^1]);
            case [(byte)KeySpace.Catalog, CatalogKeys.Checks, .., 0]:
                return WithSlashes("check/"u8, version.Key.AsSpan()[2..^1]);
            default:
                return null;
        }
    }

    /// <summary>Returns whether an internal key belongs to a node, a service or a check.</summary>
    public static bool IsCatalogEntry(ReadOnlySpan<byte> key) =>
        key is [(byte)KeySpace.Catalog, CatalogKeys.Nodes or CatalogKeys.Services or CatalogKeys.Checks, .., 0];

    /// <summary>Returns whether an internal key belongs to the counters of a znode.</summary>
    public static bool IsCounters(ReadOnlySpan<byte> key) => key is [(byte)KeySpace.Znodes, ZnodeKeys.Counters, ..];

    /// <summary>Returns the range of internal keys that holds the counters of the selected znodes.</summary>
    public static KeyRange CountersOf(EntryFilter filter) =>
        KeyRange.Prefix((byte[])[(byte)KeySpace.Znodes, ZnodeKeys.Counters, .. filter.Name.Span]);

    /// <summary>Returns ranges of internal keys that hold at least the selected entries of any space.</summary>
    public static KeyRange[] BoundsOf(EntryFilter filter) =>
        filter.Space switch
        {
            KeySpace.User => RangesOf(filter),
            KeySpace.Znodes => [.. RangesOf(filter), KeyRange.Prefix(ZnodeKeys.Of(ZnodeKeys.BuiltIn, ""))],
            KeySpace.Catalog => [KeyRange.Prefix(new[] { (byte)KeySpace.Catalog })],
            _ => [.. Enum.GetValues<KeySpace>().SelectMany(space => BoundsOf(filter with { Space = space }))],
        };

    /// <summary>Returns the internal key of a key or a znode, or null if the name is no valid path.</summary>
    public static byte[]? ToKey(KeySpace space, ReadOnlyMemory<byte> name) =>
        space == KeySpace.User ? KeyRange.InternalKey(space, name.Span)
        : ToPath(name) is { } path ? ZnodeKeys.Node(path)
        : null;

    /// <summary>Returns a name as a path, or null if no znode can have it.</summary>
    public static string? ToPath(ReadOnlyMemory<byte> name)
    {
        // Invalid UTF-8 needs no check of its own: it decodes to U+FFFD, which IsValid rejects.
        var path = Encoding.UTF8.GetString(name.Span);
        return ZnodePaths.IsValid(path) ? path : null;
    }

    /// <summary>Returns ascending ranges of internal keys that hold the selected keys or znodes.</summary>
    public static KeyRange[] RangesOf(EntryFilter filter)
    {
        if (filter.Space == KeySpace.User)
        {
            return [filter.Range.ToInternal()];
        }

        if (!filter.IsPrefix)
        {
            return ToKey(KeySpace.Znodes, filter.Name) is { } key ? [KeyRange.SingleKey(key)] : [];
        }

        // A znode's key is its path with a zero byte in place of the last slash. So the prefix "/a/b" needs two ranges:
        // "/a\0b" holds /a/b and /a/bc, and "/a/b" holds their descendants, such as /a/bc/d.
        byte[] below = [(byte)KeySpace.Znodes, ZnodeKeys.Nodes, .. filter.Name.IsEmpty ? "/"u8 : filter.Name.Span];
        if (below[2] != '/' || filter.Name.Span.Contains((byte)0))
        {
            return [];
        }

        var siblings = below.ToArray();
        siblings[siblings.AsSpan().LastIndexOf((byte)'/')] = 0;
        return [KeyRange.Prefix(siblings), KeyRange.Prefix(below)];
    }

    /// <summary>Returns whether a znode is built in or belongs to a quota. A revert leaves those alone.</summary>
    public static bool IsReserved(string path) =>
        ZnodePaths.IsBuiltIn(path) || path.StartsWith(ZnodePaths.System + "/", StringComparison.Ordinal);

    private static bool IsQuotaUsage(ReadOnlySpan<byte> key) =>
        key[2..].StartsWith("/zookeeper/quota/"u8) && key.EndsWith("\0zookeeper_stats"u8);

    private static byte[] WithSlashes(ReadOnlySpan<byte> start, ReadOnlySpan<byte> names)
    {
        byte[] name = [.. start, .. names];
        name.AsSpan().Replace((byte)0, (byte)'/');
        return name;
    }
}
