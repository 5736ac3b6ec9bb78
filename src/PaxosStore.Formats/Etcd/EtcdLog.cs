using System.Buffers.Binary;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// The write-ahead log beside an etcd's database. etcd writes its database up to a tenth of a second late, so an etcd
/// that was killed may have acknowledged writes that only its log holds.
/// </summary>
public static class EtcdLog
{
    private const int FrameBytes = 8;
    private const int EntryRecord = 2;
    private const int ChecksumRecord = 4;
    private const int SnapshotRecord = 5;
    private const int NormalEntry = 0;

    // Fields of etcd's request that change keys: put, delete and transaction. Changes of users and roles begin at 1000;
    // 1012 is a sign-in.
    private static readonly int[] KeyChanges = [4, 5, 6];
    private const int FirstAuthChange = 1000;
    private const int EndOfAuthChanges = 1300;
    private const int SignIn = 1012;

    /// <summary>
    /// A request of etcd's v2 API holds a text in this field and uses the other fields differently. Members publish
    /// their names with it after each start.
    /// </summary>
    private const int SecondApi = 2;

    /// <summary>Numbers of the log entries that change keys, users or roles and are missing in the database.</summary>
    /// <param name="segments">The files of the log, in the order of their names.</param>
    /// <param name="applied">Last entry in the database: <see cref="KvBackupReader.LogIndex"/>.</param>
    /// <exception cref="FormatException">The log is damaged.</exception>
    public static IReadOnlyCollection<long> Missing(IEnumerable<ReadOnlyMemory<byte>> segments, long applied)
    {
        ArgumentNullException.ThrowIfNull(segments);
        var missing = new SortedDictionary<long, bool>();
        foreach (var (index, changes) in segments.SelectMany(segment => Entries(segment, applied)))
        {
            // A new leader overwrites entries that were never agreed on, and all after them.
            while (missing.Count > 0 && missing.Keys.Last() is var last && last >= index)
            {
                missing.Remove(last);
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
            // The highest byte tells how many bytes pad the record to a multiple of eight.
            var length = (long)(head & 0x00FFFFFF_FFFFFFFF);
            var padding = head >> 63 == 0 ? 0 : (int)(head >> 56) & 7;
            if (FrameBytes + length + padding > segment.Length)
            {
                throw Damaged();
            }

            var record = segment.Slice(FrameBytes, (int)length);
            segment = segment[(FrameBytes + (int)length + padding)..];
            var kind = Field(record, 1).Number;
            var told = (uint)Field(record, 2).Number;
            var entry = Field(record, 3).Bytes;

            // Each checksum continues the one before. A segment begins with the last one of the segment before.
            checksum = kind == ChecksumRecord ? told : Crc32C.Compute(entry.Span, checksum);
            if (checksum != told || kind is < 1 or > SnapshotRecord)
            {
                throw Damaged();
            }

            // A member that was far behind gets a database in place of entries. If it was killed before it took that
            // over, it has neither.
            if (kind == SnapshotRecord && Field(entry, 1).Number is var index && index > applied)
            {
                yield return (index, true);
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
            "the log beside it is damaged, or its last record is incomplete: start this etcd once more, "
                + "which repairs an incomplete record"
        );

    private static bool Changes(ReadOnlyMemory<byte> request) =>
        Field(request, SecondApi).Field == 0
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
