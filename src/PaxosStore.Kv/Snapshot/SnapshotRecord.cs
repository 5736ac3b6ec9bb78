using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Snapshot;

/// <summary>
/// The snapshot record types. Records appear in tag order, except that <see cref="End"/> is last. Never change a value.
/// </summary>
internal enum SnapshotTag : byte
{
    /// <summary>State counters, record counts and <see cref="DroppedDeletes"/>. It is the first record.</summary>
    Counters = 1,

    /// <summary>A lease without its keys.</summary>
    Lease = 2,

    /// <summary>
    /// A version from before the compact revision that is still live at that revision. Sorted by key.
    /// </summary>
    Base = 3,

    /// <summary>A put at or after the compact revision. Puts and deletes are interleaved in revision order.</summary>
    Put = 4,

    /// <summary>A delete at or above the compact revision.</summary>
    Delete = 5,

    /// <summary>A client session, followed by its cached results.</summary>
    Session = 6,

    /// <summary>A cached result of the preceding session.</summary>
    Result = 7,

    /// <summary>The attributes of a member.</summary>
    Member = 8,

    /// <summary>An active alarm.</summary>
    Alarm = 9,

    /// <summary>The final record, with the SHA-256 of all preceding bytes.</summary>
    End = 10,

    /// <summary>
    /// The auth settings and the counts of users, roles and tokens. Omitted if the auth state was never used.
    /// </summary>
    Auth = 11,

    /// <summary>A user. Sorted by name.</summary>
    User = 12,

    /// <summary>A role. Sorted by name.</summary>
    Role = 13,

    /// <summary>A token. Sorted by ID.</summary>
    Token = 14,

    /// <summary>The replicated settings. Absent until a member has published any.</summary>
    Cluster = 15,

    /// <summary>An application client with its remembered results, ordered by ID.</summary>
    RetryClient = 16,

    /// <summary>An unfinished restore, followed by its pieces.</summary>
    Restore = 17,

    /// <summary>A piece of the unfinished restore.</summary>
    RestorePiece = 18,

    /// <summary>
    /// The author of the puts and deletes that follow: its number, counted from 1 in the order of appearance, or 0 for
    /// an unknown one. The first appearance also holds the author.
    /// </summary>
    Author = 19,

    /// <summary>All prefix quotas, without their usage. Absent if there is none.</summary>
    Quotas = 20,

    /// <summary>
    /// A flag for Base, Put, Result, RetryClient and RestorePiece: the record has the length and the hash of each large
    /// value, in place of its bytes.
    /// </summary>
    Detached = 64,

    /// <summary>
    /// A flag for Base, Put and Delete: the key is not a user key, and is prefixed with its key space.
    /// </summary>
    WithSpace = 128,
}

/// <summary>The counters that a reader uses to verify that a snapshot is complete.</summary>
internal readonly record struct SnapshotCounters(
    long WallClockUnixMs,
    long DataBytes,
    UInt128 Checksum,
    ulong Leases,
    ulong Sessions,
    ulong Members,
    ulong Alarms
);

/// <summary>Serializes the body of snapshot records, without the length and tag.</summary>
internal static class SnapshotRecord
{
    // Precedes the owner of a lease. No LeaseEnding has this value.
    private const byte OwnerMark = 0x80;

    // Marks a lease that ends with its keys.
    private const byte EndsWithKeysMark = 0x81;

    public static void WriteCounters(ByteWriter writer, KvView view)
    {
        writer.Signed(view.WallClockUnixMs);
        writer.Signed(view.DataBytes);
        writer.Fixed64((ulong)view.Checksum);
        writer.Fixed64((ulong)(view.Checksum >> 64));
        writer.Unsigned((ulong)view.Leases.Count);
        writer.Unsigned((ulong)view.Sessions.Count);
        writer.Unsigned((ulong)view.Members.Count);
        writer.Unsigned((ulong)view.RaisedAlarms.Count);
    }

    public static SnapshotCounters ReadCounters(ref ByteReader reader)
    {
        var wallClock = reader.Signed();
        var dataBytes = reader.Signed();
        var low = reader.Fixed64();
        var high = reader.Fixed64();
        return new SnapshotCounters(
            wallClock,
            dataBytes,
            new UInt128(high, low),
            reader.Unsigned(),
            reader.Unsigned(),
            reader.Unsigned(),
            reader.Unsigned()
        );
    }

    public static void WriteLease(ByteWriter writer, KeyLease lease)
    {
        writer.Signed(lease.Id);
        writer.Signed(lease.TtlSeconds);
        writer.Signed(lease.Deadline.Ticks);
        if (lease.Ending != LeaseEnding.Delete)
        {
            writer.Byte((byte)lease.Ending);
        }

        if (lease.Owner != 0)
        {
            writer.Byte(OwnerMark).Fixed64(lease.Owner);
        }

        if (lease.EndsWithKeys)
        {
            writer.Byte(EndsWithKeysMark);
        }
    }

    public static KeyLease ReadLease(ref ByteReader reader) =>
        new(reader.Signed(), reader.Signed(), new TimeSpan(reader.Signed()), ReadEnding(ref reader), KeyLeases.NoKeys)
        {
            Owner = reader.Skip(OwnerMark) ? reader.Fixed64() : 0,
            EndsWithKeys = reader.Skip(EndsWithKeysMark),
        };

    private static LeaseEnding ReadEnding(ref ByteReader reader)
    {
        if (reader.Skip((byte)LeaseEnding.Catalog))
        {
            return LeaseEnding.Catalog;
        }

        return reader.Skip((byte)LeaseEnding.Znodes) ? LeaseEnding.Znodes : LeaseEnding.Delete;
    }

    /// <summary>Returns the key space flag for a version's tag.</summary>
    public static SnapshotTag SpaceOf(KeyVersion version) => version.Space == KeySpace.User ? 0 : SnapshotTag.WithSpace;

    /// <summary>
    /// Writes a version's key and metadata. The value is returned separately, because it may be larger than a chunk.
    /// </summary>
    public static StoredValue WriteVersion(ByteWriter writer, KeyVersion version)
    {
        writer.Bytes(version.Space == KeySpace.User ? version.Name.Span : version.Key);
        writer.Signed(version.ModRevision);
        writer.Signed(version.ModifiedAtUnixMs);
        if (version.IsTombstone)
        {
            return default;
        }

        writer.Signed(version.CreateRevision);
        writer.Signed(version.Version);
        writer.Signed(version.Lease);
        writer.Signed(version.CreatedAtUnixMs);
        writer.Flag(version.Attributes is not null);
        if (version.Attributes is { } attributes)
        {
            writer.Unsigned(attributes.Flags);
            writer.Signed(attributes.LockIndex);
        }

        return version.Value;
    }

    /// <summary>Reads a version. Its value is a slice of the record, unless it is detached.</summary>
    public static KeyVersion ReadVersion(ref ByteReader reader, bool isTombstone, bool withSpace, bool isDetached)
    {
        var key = KeyRange.InternalKey(!withSpace, reader.Bytes().Span);
        var modRevision = reader.Signed();
        var modifiedAt = reader.Signed();
        if (isTombstone)
        {
            return new KeyVersion(key, default, modRevision, isTombstone: true) { ModifiedAtUnixMs = modifiedAt };
        }

        var createRevision = reader.Signed();
        var version = reader.Signed();
        var lease = reader.Signed();
        var createdAt = reader.Signed();
        var attributes = reader.Flag() ? new KeyAttributes(reader.Unsigned(), reader.Signed()) : null;
        return new KeyVersion(key, ReadValue(ref reader, isDetached), modRevision, isTombstone: false)
        {
            CreateRevision = createRevision,
            Version = version,
            Lease = lease,
            CreatedAtUnixMs = createdAt,
            ModifiedAtUnixMs = modifiedAt,
            Attributes = attributes,
        };
    }

    /// <summary>Reads the value at the end of a record. A detached one has no location yet.</summary>
    public static StoredValue ReadValue(ref ByteReader reader, bool isDetached) =>
        isDetached ? new StoredValue(reader.Reference()) : reader.Rest();

    /// <summary>Writes an author, and adds a new one to the <paramref name="numbers"/> of those before it.</summary>
    public static void WriteAuthor(ByteWriter writer, Author? author, Dictionary<Author, int> numbers)
    {
        var isNew = author is not null && numbers.TryAdd(author, numbers.Count + 1);
        writer.Unsigned(author is null ? 0 : (uint)numbers[author]);
        if (isNew)
        {
            author!.Write(writer);
        }
    }

    /// <summary>Reads an author, and adds a new one to those that are <paramref name="known"/>.</summary>
    public static Author? ReadAuthor(ref ByteReader reader, List<Author> known)
    {
        var number = reader.Unsigned();
        if (number == (ulong)known.Count + 1)
        {
            known.Add(Author.Read(ref reader));
        }

        return number > (ulong)known.Count ? throw new FormatException($"author {number} is unknown")
            : number == 0 ? null
            : known[(int)number - 1];
    }

    public static void WriteSession(ByteWriter writer, ClientSession session)
    {
        writer.Fixed64(session.Id);
        writer.Signed(session.AcknowledgedBelow);
        writer.Signed(session.LastUsed.Ticks);
    }

    public static ClientSession ReadSession(ref ByteReader reader, long edit) =>
        new(reader.Fixed64(), reader.Signed(), new TimeSpan(reader.Signed()), edit);

    public static void WriteMember(ByteWriter writer, ulong id, MemberAttributes member)
    {
        writer.Fixed64(id);
        writer.Text(member.Name);
        writer.Texts(member.ClientUrls);
        writer.Text(member.PeerUrl);
    }

    public static (ulong Id, MemberAttributes Member) ReadMember(ref ByteReader reader)
    {
        var id = reader.Fixed64();
        return (id, new MemberAttributes(reader.Text(), reader.Texts(), reader.Text()));
    }
}

/// <summary>The versions of keys that a snapshot holds: those that can still be read or watched.</summary>
internal static class SnapshotVersions
{
    public static long Count(KvView view) =>
        Base(view).LongCount() + view.History.End - view.History.Seek(view.CompactRevision);

    /// <summary>All of them, in the order of the snapshot.</summary>
    public static IEnumerable<KeyVersion> All(KvView view) => Base(view).Concat(Events(view));

    /// <summary>
    /// The versions that are live at the compact revision and not among <see cref="Events"/>, in key order.
    /// </summary>
    public static IEnumerable<KeyVersion> Base(KvView view) => Base(view.Root, view.CompactRevision);

    /// <inheritdoc cref="Base(KvView)"/>
    public static IEnumerable<KeyVersion> Base(KeyNode? root, long compactRevision)
    {
        if (compactRevision <= 0)
        {
            yield break;
        }

        foreach (var head in KeyTree.Heads(root))
        {
            if (head.LiveAt(compactRevision) is { } version && version.ModRevision < compactRevision)
            {
                yield return version;
            }
        }
    }

    /// <summary>All changes at and above the compact revision, in the order of history.</summary>
    public static IEnumerable<KeyVersion> Events(KvView view)
    {
        var history = view.History;
        for (var position = history.Seek(view.CompactRevision); position < history.End; position++)
        {
            yield return history[position]
                ?? throw new KvException(KvErrorCode.Compacted, compactRevision: view.Trim.Through);
        }

        // If a concurrent compaction freed the oldest events, Seek skipped them silently. Throw in that case, instead
        // of returning an incomplete history.
        view.Trim.ThrowIfTrimmed(view.CompactRevision);
    }
}
