using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>
/// A compacted event. It lacks the value that it wrote, which the key's next event or the present state holds.
/// </summary>
internal struct PastEvent
{
    public ReadOnlyMemory<byte> Key;
    public long Revision;
    public long UnixMs;
    public Author? Author;
    public bool IsDelete;
    public bool IsHeartbeat;

    /// <summary>Whether <see cref="Key"/> is only the start of the key; see <see cref="ThinnedBlock"/>.</summary>
    public bool HasLostKey;

    // The fields of the version that this event replaced. _version is 0 if the event created the key.
    private long _version;
    private long _modRevision;
    private long _createRevision;
    private long _lease;
    private ulong _flags;
    private long _modifiedAtUnixMs;
    private int _valueOffset;
    private int _valueLength;

    public readonly bool HasReplaced => _version > 0;

    public readonly int ReplacedBytes => _valueLength;

    /// <summary>Returns whether the event has replaced the version that its key had at an earlier revision.</summary>
    public readonly bool HasReplacedVersionAt(long revision) => HasReplaced && _modRevision <= revision;

    /// <summary>Returns whether a block lacks the value that this event of it has replaced.</summary>
    public readonly bool HasLostValue(HistoryBlock block) => HasLostKey || (_valueLength > 0 && IsThinnedIn(block));

    /// <summary>Returns whether a block was thinned at the cost of this event's author.</summary>
    public readonly bool IsThinnedIn(HistoryBlock block) =>
        block.Summary.MainAuthor is { HasLostValues: true } main && main.Name == MainAuthor.NameOf(Author);

    /// <summary>Overwrites the replaced value with zeros, among the values of the block.</summary>
    public readonly void ClearValue(Span<byte> values) => values.Slice(_valueOffset, _valueLength).Clear();

    /// <summary>
    /// Returns the value that a block keeps for an event. Catalog records cannot be reverted, so a block omits their
    /// values.
    /// </summary>
    public static StoredValue GetKeptValue(KeyVersion? replaced) =>
        replaced is null or { Space: KeySpace.Catalog } ? default : replaced.Value;

    /// <summary>Encodes an event as its difference from the one before it.</summary>
    public static void Write(ByteWriter writer, in CompactedEvent next, in CompactedEvent? last)
    {
        var (key, revision, unixMs, isDelete, isHeartbeat, replaced, author) = next;
        var hasNewAuthor = author is not null && author != last?.Author;
        writer
            .Flags(isDelete, isHeartbeat, replaced is not null, author is not null, hasNewAuthor, next.HasLostKey)
            .Signed(revision - (last?.Revision ?? 0))
            .Signed(unixMs - (last?.UnixMs ?? 0))
            .Bytes(key);
        if (hasNewAuthor)
        {
            writer.Bytes(ByteCodec.Encode(author!.Write));
        }

        if (replaced is not null)
        {
            writer
                .Signed(replaced.Version)
                .Signed(revision - replaced.ModRevision)
                .Signed(replaced.CreateRevision)
                .Signed(replaced.Lease)
                .Unsigned(replaced.Attributes?.Flags ?? 0)
                .Signed(unixMs - replaced.ModifiedAtUnixMs)
                .Signed(GetKeptValue(replaced).Length);
        }
    }

    /// <summary>Decodes the events of a block that a query selects, oldest first.</summary>
    public static List<PastEvent> ReadAll(ReadOnlyMemory<byte> bytes, RevisionRange revisions, KeySelector selects)
    {
        var events = new List<PastEvent>();
        var reader = new ByteReader(bytes);
        var last = default(PastEvent);
        var author = ReadOnlyMemory<byte>.Empty;
        while (reader.Remaining > 0)
        {
            var flags = reader.Flags(6);
            last = new PastEvent
            {
                IsDelete = (flags & 1) != 0,
                IsHeartbeat = (flags & 2) != 0,
                HasLostKey = (flags & 32) != 0,
                Revision = last.Revision + reader.Signed(),
                UnixMs = last.UnixMs + reader.Signed(),
                Key = reader.Bytes(),
                Author = (flags & 24) == 8 ? last.Author : null,
                _valueOffset = last._valueOffset + last._valueLength,
            };
            author = (flags & 16) != 0 ? reader.Bytes() : author;
            if ((flags & 4) != 0)
            {
                last.ReadReplaced(ref reader);
            }

            if (
                last.Revision > revisions.After
                && last.Revision <= revisions.Through
                && selects(last.Key.Span, last.HasLostKey)
            )
            {
                // Decoding an author allocates, so only a selected event gets one.
                last.Author ??= (flags & 8) != 0 ? ByteCodec.Decode(author, Author.Read) : null;
                events.Add(last);
            }
        }

        return events;
    }

    /// <summary>Returns the version that the event wrote, without its value and its lease.</summary>
    public readonly KeyVersion ToOutline() =>
        new(Key.ToArray(), default, Revision, IsDelete)
        {
            Version = IsDelete ? 0 : _version + 1,
            ModifiedAtUnixMs = UnixMs,
        };

    /// <summary>Returns the replaced version. It shares no memory with the block.</summary>
    /// <param name="key">A copy of <see cref="Key"/>.</param>
    /// <param name="values">The values of the block.</param>
    public readonly KeyVersion ToReplaced(byte[] key, ReadOnlyMemory<byte> values) =>
        new(
            key,
            _valueLength == 0 ? default(StoredValue) : values.Slice(_valueOffset, _valueLength).ToArray(),
            _modRevision,
            isTombstone: false
        )
        {
            Version = _version,
            CreateRevision = _createRevision,
            Lease = _lease,
            Attributes = KeyAttributes.Of(_flags, lockIndex: 0),
            ModifiedAtUnixMs = _modifiedAtUnixMs,
        };

    private void ReadReplaced(ref ByteReader reader)
    {
        _version = reader.Signed();
        _modRevision = Revision - reader.Signed();
        _createRevision = reader.Signed();
        _lease = reader.Signed();
        _flags = reader.Unsigned();
        _modifiedAtUnixMs = UnixMs - reader.Signed();
        _valueLength = reader.Int();
    }
}

/// <summary>Returns whether a query wants the events of an internal key.</summary>
/// <param name="key">The key.</param>
/// <param name="isStart">Whether the event may be that of any longer key with this start.</param>
internal delegate bool KeySelector(ReadOnlySpan<byte> key, bool isStart);
