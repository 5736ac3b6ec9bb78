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
    /// A PaxosStore-specific bucket for keys outside the user key space. It has the format of <see cref="Keys"/>, and
    /// each key is prefixed with its key space.
    /// </summary>
    public const string OtherKeys = "paxosstoreKeys";

    /// <summary>
    /// A PaxosStore-specific bucket with the time and the author of each revision. They are no fields of
    /// <see cref="Keys"/>, because etcd would pass those on to its clients.
    /// </summary>
    public const string Authors = "paxosstoreAuthors";

    public const string Meta = "meta";
    public const string Leases = "lease";
    public const string Auth = "auth";
    public const string Users = "authUsers";
    public const string Roles = "authRoles";
    public const string Alarms = "alarm";

    /// <summary>The meta keys for the last applied log index (64 bits) and the term.</summary>
    public const string LogIndex = "consistent_index";
    public const string Term = "term";

    /// <summary>The meta keys for the scheduled and the finished compaction revision.</summary>
    public const string ScheduledCompaction = "scheduledCompactRev";
    public const string FinishedCompaction = "finishedCompactRev";

    /// <summary>A PaxosStore-specific meta key for the <see cref="BackupOrigin"/>.</summary>
    public const string Origin = "paxosstoreOrigin";

    /// <summary>A PaxosStore-specific meta key for the revision's lead over the clock (64 bits).</summary>
    public const string ClockLead = "paxosstoreClockLead";

    /// <summary>A PaxosStore-specific meta key for the feature level (64 bits). It is absent at level 1.</summary>
    public const string Level = "paxosstoreFeatureLevel";

    public const string AuthEnabled = "authEnabled";
    public const string AuthRevision = "authRevision";

    /// <summary>A PaxosStore-specific entry of <see cref="Auth"/> for API settings other than the default.</summary>
    public const string ApiSettings = "paxosstoreApis";

    /// <summary>A PaxosStore-specific entry of <see cref="Meta"/> for the quotas of prefixes.</summary>
    public const string Quotas = "paxosstoreQuotas";

    /// <summary>A PaxosStore-specific entry of <see cref="Auth"/> for the issuer of signed tokens.</summary>
    public const string Incarnation = "paxosstoreIncarnation";

    /// <summary>
    /// The size of a version key: revision, underscore and sub-revision. A tombstone has an extra marker byte.
    /// </summary>
    public const int RevisionBytes = 17;
    public const byte TombstoneMark = (byte)'t';

    /// <summary>The members of an etcd cluster.</summary>
    public const string Members = "members";

    /// <summary>
    /// Gets the buckets that a backup leaves empty: a restored cluster has its own members and version.
    /// </summary>
    public static IReadOnlyList<string> Empty { get; } = [Members, "members_removed", "cluster"];

    public static byte[] Revision(long revision, long subRevision, bool isTombstone = false)
    {
        var key = new byte[RevisionBytes + (isTombstone ? 1 : 0)];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        key[8] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(9), subRevision);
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
