using System.Buffers.Binary;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// Reads etcd's write-ahead log (WAL). etcd commits to its database with a delay of up to 100 ms, so after a crash,
/// acknowledged writes may exist only in the WAL.
/// </summary>
public static class EtcdLog
{
    private const int FrameBytes = 8;
    private const int EntryRecord = 2;
    private const int ChecksumRecord = 4;
    private const int SnapshotRecord = 5;
    private const int NormalEntry = 0;

    // The field numbers of put, delete and txn in etcd's request. Auth requests start at 1000; 1012 is a sign-in.
    private static readonly int[] KeyChanges = [4, 5, 6];
    private const int FirstAuthChange = 1000;
    private const int EndOfAuthChanges = 1300;
    private const int SignIn = 1012;

    /// <summary>
    /// The field that identifies an etcd v2 request, whose other fields have different meanings. Members send such a
    /// request at each start to publish their names.
    /// </summary>
    private const int V2MethodField = 2;

    /// <summary>
    /// Returns the indexes of WAL entries that change keys, users or roles and are missing from the database.
    /// </summary>
    /// <param name="segments">The WAL files, sorted by name.</param>
    /// <param name="applied">Last entry in the database: <see cref="KvBackupReader.LogIndex"/>.</param>
    /// <exception cref="FormatException">The log is damaged.</exception>
    public static IReadOnlyCollection<long> Missing(IEnumerable<ReadOnlyMemory<byte>> segments, long applied)
    {
        ArgumentNullException.ThrowIfNull(segments);
        var missing = new SortedDictionary<long, bool>();
        foreach (var (index, changes) in segments.SelectMany(segment => Entries(segment, applied)))
        {
            // A new leader can overwrite an uncommitted entry and all entries after it.
            while (missing.Count > 0 && missing.Keys.Last() >= index)
            {
                missing.Remove(missing.Keys.Last());
            }

            if (index > applied)
            {
                missing.Add(index, changes);
            }
        }

        return [.. missing.Where(entry => entry.Value).Select(entry => entry.Key)];
    }

    private static IEnumerable<(long Index, bool Changes)> Entries(ReadOnlyMemory<byte> segment, long applied)
    {
        var checksum = 0U;
        while (
            segment.Length >= FrameBytes && BinaryPrimitives.ReadUInt64LittleEndian(segment.Span) is var head and not 0
        )
        {
            // The most significant byte contains the length of the padding to a multiple of eight.
            var length = (long)(head & 0x00FFFFFF_FFFFFFFF);
            var padding = head >> 63 == 0 ? 0 : (int)(head >> 56) & 7;
            if (FrameBytes + length + padding > segment.Length)
            {
                throw Damaged();
            }

            var record = segment.Slice(FrameBytes, (int)length);
            segment = segment[(FrameBytes + (int)length + padding)..];
            var kind = Field(record, 1).Number;
            var storedChecksum = (uint)Field(record, 2).Number;
            var entry = Field(record, 3).Bytes;

            // The checksums are chained. Each segment starts with the last checksum of the previous segment.
            checksum = kind == ChecksumRecord ? storedChecksum : Crc32C.Compute(entry.Span, checksum);
            if (checksum != storedChecksum || kind is < 1 or > SnapshotRecord)
            {
                throw Damaged();
            }

            // A lagging member receives a snapshot instead of entries. If it crashed before installing the snapshot,
            // the data is missing.
            if (kind == SnapshotRecord && Field(entry, 1).Number > applied)
            {
                yield return (Field(entry, 1).Number, true);
            }

            if (kind != EntryRecord)
            {
                continue;
            }

            yield return (
                Field(entry, 3).Number,
                Field(entry, 1).Number == NormalEntry && Changes(Field(entry, 4).Bytes)
            );
        }

        // Only zeros follow the last record.
        if (segment.Span.ContainsAnyExcept((byte)0))
        {
            throw Damaged();
        }
    }

    private static FormatException Damaged() =>
        new(
            "its write-ahead log is damaged, or its last record is incomplete: restart etcd, which repairs "
                + "an incomplete record"
        );

    private static bool Changes(ReadOnlyMemory<byte> request) =>
        Field(request, V2MethodField).Field == 0
        && Protobuf
            .Read(request)
            .Any(f =>
                KeyChanges.Contains(f.Field) || f.Field is >= FirstAuthChange and < EndOfAuthChanges and not SignIn
            );

    private static (int Field, long Number, ReadOnlyMemory<byte> Bytes) Field(
        ReadOnlyMemory<byte> message,
        int field
    ) => Protobuf.Read(message).FirstOrDefault(f => f.Field == field);
}
