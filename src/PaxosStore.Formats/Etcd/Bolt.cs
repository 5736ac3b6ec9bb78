using System.Buffers.Binary;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// The file format of bbolt, in which etcd keeps its data: pages of 4096 bytes. Two of them name the root of a B+ tree
/// of buckets, and each bucket is a B+ tree of its own. Numbers are little-endian.
/// </summary>
internal static class Bolt
{
    public const int PageBytes = 4096;
    public const int MaxKeyBytes = 32_768;

    /// <summary>
    /// Page number (64 bits), kind and number of entries (16 bits each), number of following pages that belong to this
    /// one (32 bits).
    /// </summary>
    public const int HeaderBytes = 16;

    /// <summary>Bytes at the start of a page that locate one entry.</summary>
    public const int ElementBytes = 16;

    /// <summary>Bytes of a bucket's entry in the tree of buckets: its root page and a counter.</summary>
    public const int BucketBytes = 16;

    public const ushort Branch = 0x01;
    public const ushort Leaf = 0x02;
    public const ushort Meta = 0x04;
    public const ushort FreeList = 0x10;

    /// <summary>Marks an entry of a leaf as a bucket.</summary>
    public const uint IsBucket = 1;

    public const uint Magic = 0xED0CDAED;
    public const uint Version = 2;

    /// <summary>
    /// Bytes of the meta page, after its header, that its checksum covers. The checksum follows them.
    /// </summary>
    public const int MetaBytes = 56;

    /// <summary>64-bit FNV-1a.</summary>
    public static ulong Checksum(ReadOnlySpan<byte> bytes)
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
