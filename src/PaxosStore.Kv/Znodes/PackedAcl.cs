using System.Buffers;
using System.Collections.Immutable;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>
/// An ACL as it is stored: a slice of its znode's record. A check reads the entries in place, because decoded entries
/// take many times the memory. The default value is the open ACL.
/// </summary>
public readonly record struct PackedAcl
{
    internal PackedAcl(ReadOnlyMemory<byte> bytes) => Bytes = bytes;

    /// <summary>Gets the number of entries.</summary>
    public int Count => Bytes.IsEmpty ? 1 : new ByteReader(Bytes).Count();

    /// <summary>Gets the encoded list. It is empty for the open ACL, which most znodes have.</summary>
    internal ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>Encodes a list.</summary>
    public static PackedAcl Of(ImmutableArray<AclEntry> acl) =>
        ZnodeAcl.IsOpen(acl)
            ? default
            : new PackedAcl(
                new ByteWriter(4 + acl.Sum(entry => entry.Id.Size)).List(acl, AclEntry.Write).WrittenMemory
            );

    /// <summary>Decodes the list.</summary>
    /// <exception cref="FormatException">It is malformed or too long, which only data from outside can be.</exception>
    public ImmutableArray<AclEntry> Unpack(int maxEntries = int.MaxValue) =>
        Bytes.IsEmpty ? ZnodeAcl.Open : new ByteReader(Bytes) { MaxItems = maxEntries }.List(AclEntry.Read);

    /// <summary>Returns whether the list grants one of <paramref name="rights"/> to one of the identities.</summary>
    public bool Allows(ImmutableArray<AclId> ids, ZnodeRights rights)
    {
        if (Bytes.IsEmpty)
        {
            return true;
        }

        var reader = new ByteReader(Bytes);
        for (var remaining = reader.Count(); remaining > 0; remaining--)
        {
            var (granted, scheme, named) = ((ZnodeRights)reader.Int(), reader.Bytes(), reader.Bytes());
            if ((granted & rights) != 0 && Names(scheme.Span, named.Span, ids))
            {
                return true;
            }
        }

        return ids.Contains(AclId.Super);
    }

    /// <summary>Returns whether two lists have the same entries in the same order.</summary>
    public bool Equals(PackedAcl other) => Bytes.Span.SequenceEqual(other.Bytes.Span);

    /// <inheritdoc/>
    public override int GetHashCode() => KeyEquality.Instance.GetHashCode(Bytes.Span);

    private static bool Names(ReadOnlySpan<byte> scheme, ReadOnlySpan<byte> named, ImmutableArray<AclId> ids)
    {
        if (Ascii.Equals(scheme, AclId.Anyone.Scheme))
        {
            return Ascii.Equals(named, AclId.Anyone.Id);
        }

        var buffer = ArrayPool<char>.Shared.Rent(named.Length);
        var text = buffer.AsSpan(0, Encoding.UTF8.GetChars(named, buffer));
        var isNamed = false;
        foreach (var id in ids)
        {
            isNamed |= Ascii.Equals(scheme, id.Scheme) && ZnodeAcl.Matches(id, text);
        }

        ArrayPool<char>.Shared.Return(buffer);
        return isNamed;
    }
}
