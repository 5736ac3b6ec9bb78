using System.Collections.Immutable;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Formats.Etcd;

/// <summary>The cluster that wrote a backup. A cluster that replaces it must fence all of its members.</summary>
/// <param name="Generation">The generation of that cluster.</param>
/// <param name="Members">Its members, and those of earlier generations that it had yet to fence.</param>
public sealed record BackupOrigin(Generation Generation, ImmutableArray<FormerMember> Members)
{
    // A restored cluster calls each former member every second to fence it, so a backup must not list too many.
    private const int MaxMembers = 256;

    /// <exception cref="FormatException">The bytes are malformed.</exception>
    internal static BackupOrigin Decode(ReadOnlyMemory<byte> bytes) => ByteCodec.Decode(bytes, Read);

    internal byte[] Encode() =>
        ByteCodec.Encode(writer =>
            writer
                .Fixed64(Generation.StoreId)
                .Signed(Generation.Number)
                .Fixed64(Generation.ClusterId)
                .List([.. Members.Take(MaxMembers)], FormerMember.Write)
        );

    private static BackupOrigin Read(ref ByteReader reader)
    {
        var generation = new Generation(reader.Fixed64(), reader.Signed(), reader.Fixed64());
        var members = reader.List(FormerMember.Read);
        return generation.Number <= Generation.MaxNumber && members.Length <= MaxMembers
            ? new BackupOrigin(generation, members)
            : throw new FormatException("its generation or its list of members is too large");
    }
}
