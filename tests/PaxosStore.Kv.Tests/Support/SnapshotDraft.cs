using System.Buffers.Binary;
using System.Security.Cryptography;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A snapshot as a list of records, from which tests build invalid snapshots. The SHA-256 at the end is always correct.
/// </summary>
internal sealed class SnapshotDraft
{
    /// <summary>Splits a snapshot into records.</summary>
    public SnapshotDraft(ReadOnlySpan<byte> snapshot)
    {
        Header = KvSnapshotHeader.Parse(snapshot);
        for (var rest = snapshot[KvSnapshotHeader.Length..]; rest[4] != (byte)SnapshotTag.End; )
        {
            var length = BinaryPrimitives.ReadInt32LittleEndian(rest);
            Records.Add(rest.Slice(4, length).ToArray());
            rest = rest[(4 + length)..];
        }
    }

    public KvSnapshotHeader Header { get; set; }

    /// <summary>Gets the tag and content of each record except the end record.</summary>
    public List<byte[]> Records { get; } = [];

    /// <summary>Builds a record.</summary>
    public static byte[] Record(SnapshotTag tag, Action<ByteWriter> content)
    {
        var writer = new ByteWriter(64);
        writer.Byte((byte)tag);
        content(writer);
        return writer.Written.ToArray();
    }

    /// <summary>Returns the index of the first record with the tag.</summary>
    public int Find(SnapshotTag tag) => Records.FindIndex(r => r[0] == (byte)tag);

    /// <summary>Replaces the first record of a kind.</summary>
    public void Replace(SnapshotTag tag, Action<ByteWriter> content) => Records[Find(tag)] = Record(tag, content);

    /// <summary>Duplicates the first record of a kind.</summary>
    public void Repeat(SnapshotTag tag) => Records.Insert(Find(tag), Records[Find(tag)]);

    /// <summary>Exchanges the first records of two kinds.</summary>
    public void Swap(SnapshotTag one, SnapshotTag other)
    {
        var first = Find(one);
        var second = Find(other);
        (Records[first], Records[second]) = (Records[second], Records[first]);
    }

    public byte[] ToBytes()
    {
        var bytes = new List<byte>(Header.ToBytes());
        foreach (var record in Records)
        {
            Add(record);
        }

        Add([(byte)SnapshotTag.End, .. SHA256.HashData(bytes.ToArray())]);
        return [.. bytes];

        void Add(byte[] record)
        {
            bytes.AddRange(BitConverter.GetBytes(record.Length));
            bytes.AddRange(record);
        }
    }
}
