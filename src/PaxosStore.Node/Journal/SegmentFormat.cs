using System.Buffers.Binary;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Journal;

/// <summary>
/// The format of a record in a file: length, CRC-32C and number, then the content, padded to eight bytes. A record
/// without content is a mark: it proves that the record before it was durable.
/// </summary>
/// <param name="first">
/// Number of the file's first record. The checksum covers it, so that records from an earlier use of the file are
/// invalid.
/// </param>
internal readonly struct SegmentFormat(long first)
{
    public const int HeaderBytes = 16;
    private const int Alignment = 8;

    /// <summary>Size of a record with that many bytes of content.</summary>
    public static int GetSize(int content) => HeaderBytes + ((content + Alignment - 1) / Alignment * Alignment);

    /// <summary>Reads the length and the number from a header without validating them.</summary>
    public static (int Length, long Number) Header(ReadOnlySpan<byte> header) =>
        (BinaryPrimitives.ReadInt32LittleEndian(header), BinaryPrimitives.ReadInt64LittleEndian(header[8..]));

    public void Write(Span<byte> into, long number, ReadOnlySpan<byte> content)
    {
        BinaryPrimitives.WriteInt32LittleEndian(into, content.Length);
        BinaryPrimitives.WriteInt64LittleEndian(into[8..], number);
        content.CopyTo(into[HeaderBytes..]);
        into[(HeaderBytes + content.Length)..].Clear();
        BinaryPrimitives.WriteUInt32LittleEndian(into[4..], ComputeChecksum(into));
    }

    /// <summary>Whether a record matches its checksum.</summary>
    public bool HasValidChecksum(ReadOnlySpan<byte> record) =>
        BinaryPrimitives.ReadUInt32LittleEndian(record[4..]) == ComputeChecksum(record);

    private uint ComputeChecksum(ReadOnlySpan<byte> record)
    {
        Span<byte> header = stackalloc byte[HeaderBytes + sizeof(long)];
        record[..HeaderBytes].CopyTo(header);
        header[4..8].Clear();
        BinaryPrimitives.WriteInt64LittleEndian(header[HeaderBytes..], first);
        return Crc32C.Compute(record[HeaderBytes..], Crc32C.Compute(header));
    }
}
