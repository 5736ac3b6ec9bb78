using System.Buffers.Binary;

namespace PaxosStore.Kv.Snapshot;

/// <summary>The first 64 bytes of a snapshot. They identify its state.</summary>
/// <param name="Slot">Last slot applied.</param>
/// <param name="Revision">Revision of the last change.</param>
/// <param name="CompactRevision">Lowest readable revision; -1 before the first compaction.</param>
/// <param name="LiveKeys">Number of live keys.</param>
/// <param name="Versions">The number of key versions in the snapshot, including tombstones.</param>
/// <param name="LogTime">The elapsed time measured by successive leaders.</param>
/// <param name="Term">Highest ballot round of the log so far.</param>
public sealed record KvSnapshotHeader(
    long Slot,
    long Revision,
    long CompactRevision,
    long LiveKeys,
    long Versions,
    TimeSpan LogTime,
    ulong Term
)
{
    /// <summary>Length in bytes.</summary>
    public const int Length = 64;

    /// <summary>The first bytes of every snapshot. The last of them is the version of the format.</summary>
    public static ReadOnlySpan<byte> Magic => "PXSTORE\u0001"u8;

    /// <summary>Reads the header of a snapshot.</summary>
    /// <param name="bytes">At least the first <see cref="Length"/> bytes of the snapshot.</param>
    /// <exception cref="FormatException">The header is truncated or invalid.</exception>
    public static KvSnapshotHeader Parse(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < Length)
        {
            throw new FormatException($"A snapshot begins with {Length} bytes; there are only {bytes.Length}.");
        }

        if (!bytes.StartsWith(Magic[..^1]))
        {
            throw new FormatException("This is not a PaxosStore snapshot: it does not begin with PXSTORE.");
        }

        if (bytes[Magic.Length - 1] != Magic[^1])
        {
            throw new FormatException(
                $"The snapshot has format {bytes[Magic.Length - 1]}, this program reads format {Magic[^1]}: "
                    + "use the version that wrote it."
            );
        }

        var header = new KvSnapshotHeader(
            Slot: Number(bytes, 1),
            Revision: Number(bytes, 2),
            CompactRevision: Number(bytes, 3),
            LiveKeys: Number(bytes, 4),
            Versions: Number(bytes, 5),
            LogTime: new TimeSpan(Number(bytes, 6)),
            Term: (ulong)Number(bytes, 7)
        );
        var hasValidPosition = header.Slot >= 0 && header.LogTime >= TimeSpan.Zero;
        var hasValidRevisions =
            header.Revision >= 1 && header.CompactRevision >= -1 && header.CompactRevision <= header.Revision;
        var hasValidCounts = header.LiveKeys >= 0 && header.Versions >= header.LiveKeys;
        if (!hasValidPosition || !hasValidRevisions || !hasValidCounts)
        {
            throw new FormatException($"The snapshot's header is damaged: {header}.");
        }

        return header;
    }

    internal byte[] ToBytes()
    {
        var bytes = new byte[Length];
        Magic.CopyTo(bytes);
        long[] numbers = [Slot, Revision, CompactRevision, LiveKeys, Versions, LogTime.Ticks, (long)Term];
        for (var i = 0; i < numbers.Length; i++)
        {
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(8 * (i + 1)), numbers[i]);
        }

        return bytes;
    }

    private static long Number(ReadOnlySpan<byte> bytes, int index) =>
        BinaryPrimitives.ReadInt64LittleEndian(bytes[(8 * index)..]);
}
