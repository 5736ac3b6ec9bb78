using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>Who changed what in a revision, and when. It outlives the values, which have been compacted.</summary>
/// <param name="Revision">The revision.</param>
/// <param name="UnixMs">The leader's wall clock.</param>
/// <param name="Author">The author.</param>
/// <param name="Space">The key space of the entries, or null if they have several.</param>
/// <param name="Prefix">The beginning that all their names share, up to <see cref="MaxPrefixBytes"/>.</param>
/// <param name="Created">The number of new entries.</param>
/// <param name="Changed">The number of entries that got a new version.</param>
/// <param name="Deleted">The number of deleted entries.</param>
internal sealed record PastChange(
    long Revision,
    long UnixMs,
    Author Author,
    KeySpace? Space,
    byte[] Prefix,
    int Created,
    int Changed,
    int Deleted
)
{
    public const int MaxPrefixBytes = 256;

    private const int Overhead = 104;

    /// <summary>The memory of this record, as if it shared its author with no other.</summary>
    public long Bytes => Overhead + Prefix.Length + Author.Bytes;

    /// <summary>The names that the revision may have changed.</summary>
    public KeyRange Range =>
        (long)Created + Changed + Deleted == 1 && Prefix.Length < MaxPrefixBytes
            ? KeyRange.SingleKey(Prefix)
            : KeyRange.Prefix(Prefix);

    public static PastChange Read(ref ByteReader reader) =>
        new(
            Revision: reader.Signed(),
            UnixMs: reader.Signed(),
            Author: Author.Read(ref reader),
            Space: reader.Flag() ? reader.Enum<KeySpace>() : null,
            Prefix: reader.Bytes().ToArray(),
            Created: reader.Int(),
            Changed: reader.Int(),
            Deleted: reader.Int()
        );

    public void Write(ByteWriter writer)
    {
        Author.Write(writer.Signed(Revision).Signed(UnixMs));
        writer.Flag(Space is not null);
        if (Space is { } space)
        {
            writer.Byte((byte)space);
        }

        writer.Bytes(Prefix).Signed(Created).Signed(Changed).Signed(Deleted);
    }
}
