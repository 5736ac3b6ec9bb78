using System.Buffers.Binary;

namespace PaxosStore.Formats.Etcd;

/// <summary>
/// The names of the buckets in etcd's database and of their entries. Numbers in keys are big-endian, so that they sort
/// as bytes.
/// </summary>
internal static class EtcdBuckets
{
    public const string Keys = "key";

    /// <summary>
    /// This store's own bucket: versions of keys of other spaces, in the format of <see cref="Keys"/>. The space stands
    /// before the key.
    /// </summary>
    public const string OtherKeys = "paxosstoreKeys";

    public const string Meta = "meta";
    public const string Leases = "lease";
    public const string Auth = "auth";
    public const string Users = "authUsers";
    public const string Roles = "authRoles";

    /// <summary>Last log entry in the database (64 bits), and the ballot round of the log.</summary>
    public const string LogIndex = "consistent_index";
    public const string Term = "term";

    /// <summary>Revisions up to which a compaction has begun and has ended.</summary>
    public const string CompactionBegun = "scheduledCompactRev";
    public const string CompactionEnded = "finishedCompactRev";

    public const string AuthEnabled = "authEnabled";
    public const string AuthRevision = "authRevision";

    /// <summary>
    /// Bytes of a version's key: revision, an underscore, position within the revision. A tombstone has a mark after
    /// them.
    /// </summary>
    public const int RevisionBytes = 17;
    public const byte TombstoneMark = (byte)'t';

    /// <summary>The members of an etcd cluster.</summary>
    public const string Members = "members";

    /// <summary>
    /// Buckets that are empty in a backup, because a restored cluster has members, alarms and a version of its own.
    /// </summary>
    public static IReadOnlyList<string> Empty { get; } = [Members, "alarm", "members_removed", "cluster"];

    public static byte[] Revision(long revision, long place, bool isTombstone = false)
    {
        var key = new byte[RevisionBytes + (isTombstone ? 1 : 0)];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        key[8] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(9), place);
        if (isTombstone)
        {
            key[RevisionBytes] = TombstoneMark;
        }

        return key;
    }

    public static byte[] Number(long number)
    {
        var bytes = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(bytes, number);
        return bytes;
    }
}
