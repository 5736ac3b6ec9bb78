using System.Buffers.Binary;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Catalog;

/// <summary>
/// Where the records of the catalog lie in <see cref="KeySpace.Catalog"/>: a letter for the table, then names in lower
/// case with a zero byte behind each, since names do not differ by case alone.
/// </summary>
internal static class CatalogKeys
{
    public const byte Nodes = (byte)'n';
    public const byte Services = (byte)'s';
    public const byte Checks = (byte)'c';
    public const byte Sessions = (byte)'e';

    /// <summary>By revision.</summary>
    public const byte Events = (byte)'v';

    /// <summary>By name of the service, node and id, without content: finds the instances of a service.</summary>
    public const byte Instances = (byte)'i';

    /// <summary>By address and node, without content: finds the node of a client.</summary>
    public const byte Addresses = (byte)'a';

    /// <summary>
    /// By node, service and check, without content: finds the checks of a service, and by an empty service those of the
    /// node itself.
    /// </summary>
    public const byte ServiceChecks = (byte)'h';

    /// <summary>By node, check and session, without content: finds the sessions that a check ends.</summary>
    public const byte Bindings = (byte)'b';

    /// <summary>By user key: until when nobody gets the lock on it.</summary>
    public const byte Delays = (byte)'d';

    /// <summary>By member, without content, each on a lease: the servers that run checks.</summary>
    public const byte Runners = (byte)'r';

    /// <summary>By node and check: the runner that finds the check critical, and asks a second one to probe.</summary>
    public const byte Doubts = (byte)'q';

    /// <summary>By id: ACL policies.</summary>
    public const byte Policies = (byte)'p';

    /// <summary>By accessor: ACL tokens.</summary>
    public const byte Tokens = (byte)'t';

    /// <summary>By digest of the secret and accessor, without content: finds the token of a client.</summary>
    public const byte Secrets = (byte)'k';

    /// <summary>One key without content: the bootstrap token has been made.</summary>
    public const byte Bootstrap = (byte)'o';

    /// <summary>By what has changed: written with each change, so that a waiting query watches one key.</summary>
    public const byte Marks = (byte)'m';

    public static byte[] Of(byte table, params ReadOnlySpan<string> names)
    {
        var key = new List<byte> { (byte)KeySpace.Catalog, table };
        foreach (var name in names)
        {
            key.AddRange(Encoding.UTF8.GetBytes(name.ToLowerInvariant().Replace('\0', '\uFFFD')));
            key.Add(0);
        }

        return [.. key];
    }

    /// <summary>
    /// Key of a record, from one that finds it: what follows <paramref name="prefix"/> there is the end of the record's
    /// own key.
    /// </summary>
    public static byte[] Found(byte[] key, byte[] prefix, byte table, params ReadOnlySpan<string> names) =>
        [.. Of(table, names), .. key.AsSpan(prefix.Length)];

    public static byte[] Session(long id) => Of(Sessions, id);

    public static byte[] Runner(ulong member) => Of(Runners, (long)member);

    public static byte[] Event(long revision) => Of(Events, revision);

    public static byte[] Binding(string node, string check, long session) =>
        [.. Of(Bindings, node, check), .. Session(session).AsSpan(2)];

    public static long SessionOf(ReadOnlySpan<byte> key) => BinaryPrimitives.ReadInt64BigEndian(key[^8..]);

    public static byte[] Delay(ReadOnlySpan<byte> userKey) => [(byte)KeySpace.Catalog, Delays, .. userKey];

    private static byte[] Of(byte table, long number)
    {
        var key = new byte[10];
        key[0] = (byte)KeySpace.Catalog;
        key[1] = table;
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(2), number);
        return key;
    }
}
