using System.Buffers.Binary;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>The keys of <see cref="KeySpace.Znodes"/>: a letter for the table, then a path or an id.</summary>
internal static class ZnodeKeys
{
    /// <summary>
    /// By path, with a zero byte in place of the last slash, so that the children of a znode lie side by side.
    /// </summary>
    public const byte Nodes = (byte)'n';

    /// <summary>The built-in znodes. They exist without a record, and get one when a client changes them.</summary>
    public const byte BuiltIn = (byte)'b';

    /// <summary>By path: the <see cref="ChildCounters"/> of a znode that has had a child.</summary>
    public const byte Counters = (byte)'c';

    /// <summary>
    /// By path, without content: holds the lease at whose end a container or a TTL node is deleted if it is empty.
    /// </summary>
    public const byte Timers = (byte)'t';

    /// <summary>By id, which is the id of the session's lease.</summary>
    public const byte Sessions = (byte)'s';

    public static byte[] Of(byte table, string path)
    {
        var key = new byte[2 + Encoding.UTF8.GetByteCount(path)];
        key[0] = (byte)KeySpace.Znodes;
        key[1] = table;
        Encoding.UTF8.GetBytes(path, key.AsSpan(2));
        return key;
    }

    public static byte[] Node(string path)
    {
        if (ZnodePaths.IsBuiltIn(path))
        {
            return Of(BuiltIn, path);
        }

        var key = Of(Nodes, path);
        key[key.AsSpan().LastIndexOf((byte)'/')] = 0;
        return key;
    }

    public static KeyRange Children(string path) => KeyRange.Prefix(Of(Nodes, ZnodePaths.Stem(path) + '\0'));

    /// <summary>The grandchildren of a znode and all below them.</summary>
    public static KeyRange BelowChildren(string path) => KeyRange.Prefix(Of(Nodes, ZnodePaths.Stem(path) + '/'));

    public static byte[] Session(long id)
    {
        byte[] key = [(byte)KeySpace.Znodes, Sessions, 0, 0, 0, 0, 0, 0, 0, 0];
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(2), id);
        return key;
    }

    public static string PathOf(byte[] key) => Encoding.UTF8.GetString(key.AsSpan(2)).Replace('\0', '/');
}
