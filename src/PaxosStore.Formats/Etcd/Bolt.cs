using System.Buffers.Binary;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// Defines the file format of bbolt, etcd's database. A file consists of 4096-byte pages. Two meta pages point to a B+
/// tree of buckets, and each bucket is itself a B+ tree. Numbers are little-endian.
/// </summary>
internal static class Bolt
{
    public const int PageBytes = 4096;
    public const int MaxKeyBytes = 32_768;

    /// <summary>
    /// The size of a page header: page ID (64 bits), type (16 bits), entry count (16 bits) and overflow page count (32
    /// bits).
    /// </summary>
    public const int HeaderBytes = 16;

    /// <summary>The size of an element, the descriptor that locates one entry within a page.</summary>
    public const int ElementBytes = 16;

    /// <summary>The size of a bucket header, which contains the root page ID and a sequence number.</summary>
    public const int BucketBytes = 16;

    public const ushort Branch = 0x01;
    public const ushort Leaf = 0x02;
    public const ushort Meta = 0x04;
    public const ushort FreeList = 0x10;

    /// <summary>Marks an entry of a leaf as a bucket.</summary>
    public const uint IsBucket = 1;

    public const uint Magic = 0xED0CDAED;
    public const uint Version = 2;

    /// <summary>The size of the checksummed part of a meta page, between the page header and the checksum.</summary>
    public const int MetaBytes = 56;

    /// <summary>64-bit FNV-1a.</summary>
    public static ulong ComputeChecksum(ReadOnlySpan<byte> bytes)
    {
        var hash = 14695981039346656037;
        foreach (var b in bytes)
        {
            hash = (hash ^ b) * 1099511628211;
        }

        return hash;
    }

    /// <summary>Writes the header of a page.</summary>
    public static void WriteHeader(Span<byte> page, long id, ushort kind, int entries, int pages)
    {
        BinaryPrimitives.WriteInt64LittleEndian(page, id);
        BinaryPrimitives.WriteUInt16LittleEndian(page[8..], kind);
        BinaryPrimitives.WriteUInt16LittleEndian(page[10..], checked((ushort)entries));
        BinaryPrimitives.WriteUInt32LittleEndian(page[12..], (uint)(pages - 1));
    }
}
