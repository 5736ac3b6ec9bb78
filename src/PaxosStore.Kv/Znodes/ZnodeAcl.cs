using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>ZooKeeper's ACL permission bits. Unknown bits are stored unchanged.</summary>
[Flags]
public enum ZnodeRights
{
    /// <summary>Read the data and list the children.</summary>
    Read = 1,

    /// <summary>Set the data.</summary>
    Write = 2,

    /// <summary>Create children.</summary>
    Create = 4,

    /// <summary>Delete children.</summary>
    Delete = 8,

    /// <summary>Set the ACL.</summary>
    Admin = 16,

    /// <summary>All of these.</summary>
    All = 31,
}

/// <summary>An identity of a connection or in an ACL entry.</summary>
/// <param name="Scheme">
/// <c>world</c>, <c>ip</c>, <c>digest</c>, <c>sasl</c> or <c>x509</c>. Requests may also use <c>auth</c>, and
/// connections may have <c>super</c>.
/// </param>
/// <param name="Id">The identity within the scheme.</param>
public readonly record struct AclId(string Scheme, string Id)
{
    /// <summary>The identity that matches every connection.</summary>
    public static AclId Anyone { get; } = new("world", "anyone");

    /// <summary>A connection with this identity passes every check.</summary>
    public static AclId Super { get; } = new("super", "");

    /// <summary>Whether the scheme is <c>sasl</c>.</summary>
    public bool IsSasl => Scheme == "sasl";

    /// <summary>The stored size in bytes, including the rights of an ACL entry.</summary>
    public int Size => Encoding.UTF8.GetByteCount(Scheme) + Encoding.UTF8.GetByteCount(Id) + 8;

    internal static AclId Read(ref ByteReader reader) => new(reader.Text(), reader.Text());

    internal void Write(ByteWriter writer) => writer.Text(Scheme).Text(Id);
}

/// <summary>One entry of an access control list.</summary>
public readonly record struct AclEntry(ZnodeRights Rights, AclId Id)
{
    internal static AclEntry Read(ref ByteReader reader) => new((ZnodeRights)reader.Int(), AclId.Read(ref reader));

    internal static void Write(ByteWriter writer, AclEntry entry) => entry.Id.Write(writer.Signed((int)entry.Rights));
}

/// <summary>ZooKeeper's rules for access control lists.</summary>
public static class ZnodeAcl
{
    /// <summary>
    /// The maximum size of a stored ACL. Every write to a znode copies its ACL, and a multi can contain thousands of
    /// writes.
    /// </summary>
    private const int MaxBytes = Costs.MaxZnodeAclBytes;

    /// <summary>The ACL that grants all permissions to anyone.</summary>
    public static ImmutableArray<AclEntry> Open { get; } = [new(ZnodeRights.All, AclId.Anyone)];

    /// <summary>
    /// Removes duplicates and replaces <c>auth</c> entries with the caller's identities. Returns null if the ACL is
    /// invalid.
    /// </summary>
    internal static ImmutableArray<AclEntry>? Resolve(ImmutableArray<AclEntry> acl, ImmutableArray<AclId> ids)
    {
        if (IsOpen(acl))
        {
            return Open;
        }

        var authenticated = ids.RemoveAll(id => id.Scheme is not ("digest" or "x509" or "sasl"));
        var resolved = new List<AclEntry>();
        var counted = 0;
        var bytes = 0;
        foreach (var entry in acl.Distinct())
        {
            if (entry.Id.Scheme == "auth" && !authenticated.IsEmpty)
            {
                resolved.AddRange(authenticated.Select(id => entry with { Id = id }));
            }
            else if (IsValid(entry.Id))
            {
                resolved.Add(entry);
            }
            else
            {
                return null;
            }

            while (counted < resolved.Count)
            {
                bytes += resolved[counted++].Id.Size;
            }

            if (bytes > MaxBytes)
            {
                return null;
            }
        }

        return resolved.Count == 0 ? null : [.. resolved];
    }

    internal static ImmutableArray<AclEntry> Read(ref ByteReader reader) =>
        reader.Flag() ? Open : reader.List(AclEntry.Read);

    /// <summary>Writes an ACL. The open ACL, which most znodes use, is encoded in one byte.</summary>
    internal static ByteWriter Acl(this ByteWriter writer, ImmutableArray<AclEntry> acl) =>
        IsOpen(acl) ? writer.Flag(true) : writer.Flag(false).List(acl, AclEntry.Write);

    internal static bool IsOpen(ImmutableArray<AclEntry> acl) => acl is [var only] && only == Open[0];

    private static bool IsValid(AclId id) =>
        id.Scheme switch
        {
            "ip" => Network(id.Id) is not null,
            "digest" => id.Id.AsSpan().TrimEnd(':').Count(':') == 1,
            "x509" => id.Id.Contains('=', StringComparison.Ordinal),
            "sasl" => id.Id.AsSpan().Count('@') <= 1,
            _ => id == AclId.Anyone,
        };

    /// <summary>Returns whether an identity matches what an entry of its scheme names.</summary>
    internal static bool Matches(AclId id, ReadOnlySpan<char> named) =>
        id.Scheme switch
        {
            "ip" => IsInNetwork(id.Id, named),

            // As in ZooKeeper, the SASL user "super" matches every entry of its scheme.
            "sasl" when id.Id == "super" => true,
            _ => named.SequenceEqual(id.Id),
        };

    private static bool IsInNetwork(string address, ReadOnlySpan<char> network) =>
        Network(address) is { } host
        && Network(network) is { } subnet
        && (host.Address ^ subnet.Address) >> (32 - subnet.Bits) == 0;

    /// <summary>Parses <c>a.b.c.d</c> or <c>a.b.c.d/bits</c>; null for anything else.</summary>
    private static (long Address, int Bits)? Network(ReadOnlySpan<char> text)
    {
        var slash = text.IndexOf('/');
        var host = slash < 0 ? text : text[..slash];
        if (host.Count('.') != 3 || (slash < 0 ? 32 : Octet(text[(slash + 1)..])) is not ({ } bits and <= 32))
        {
            return null;
        }

        long? address = 0;
        foreach (var part in host.Split('.'))
        {
            address = (address << 8) + Octet(host[part]);
        }

        return address is { } parsed ? (parsed, bits) : null;

        static int? Octet(ReadOnlySpan<char> digits) =>
            byte.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var value) ? value : null;
    }
}
