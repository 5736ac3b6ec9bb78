using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>ZooKeeper's error codes.</summary>
public enum ZnodeError
{
    /// <summary>No error.</summary>
    None = 0,

    /// <summary>An earlier operation of the same multi failed.</summary>
    RuntimeInconsistency = -2,

    /// <summary>The server could not accept the request. Clients retry it.</summary>
    ConnectionLoss = -4,

    /// <summary>The request cannot be parsed.</summary>
    Marshalling = -5,

    /// <summary>The server does not serve this kind of request.</summary>
    Unimplemented = -6,

    /// <summary>Path, flags or TTL are invalid.</summary>
    BadArguments = -8,

    /// <summary>The znode or its parent does not exist.</summary>
    NoNode = -101,

    /// <summary>The caller lacks the permission.</summary>
    NoAuth = -102,

    /// <summary>The znode's version does not match.</summary>
    BadVersion = -103,

    /// <summary>The parent is ephemeral.</summary>
    NoChildrenForEphemerals = -108,

    /// <summary>The znode already exists.</summary>
    NodeExists = -110,

    /// <summary>The znode has children.</summary>
    NotEmpty = -111,

    /// <summary>The ACL is empty or has an invalid entry.</summary>
    InvalidAcl = -114,

    /// <summary>The server does not know the scheme of the credentials.</summary>
    AuthFailed = -115,

    /// <summary>The connection has no such watch.</summary>
    NoWatcher = -121,

    /// <summary>The server requires SASL, and the connection has not authenticated with it.</summary>
    SaslRequired = -124,

    /// <summary>The write would exceed a hard limit of a quota.</summary>
    QuotaExceeded = -125,
}

/// <summary>The type of a znode change. The values match ZooKeeper's event types.</summary>
public enum ZnodeChange
{
    /// <summary>A change that fires no watch.</summary>
    None = 0,

    /// <summary>The znode was created.</summary>
    Created = 1,

    /// <summary>The znode was deleted.</summary>
    Deleted = 2,

    /// <summary>The data was set.</summary>
    Data = 3,

    /// <summary>A child was created or deleted.</summary>
    Children = 4,
}

/// <summary>
/// ZooKeeper's <c>Stat</c>. Zxids are revisions; times are the leader's wall clock in Unix milliseconds.
/// </summary>
public readonly record struct ZnodeStat(
    long Czxid,
    long Mzxid,
    long Ctime,
    long Mtime,
    int Version,
    int Cversion,
    int Aversion,
    long EphemeralOwner,
    int DataLength,
    int NumChildren,
    long Pzxid
)
{
    internal static ZnodeStat Read(ref ByteReader r) =>
        new(
            Czxid: r.Signed(),
            Mzxid: r.Signed(),
            Ctime: r.Signed(),
            Mtime: r.Signed(),
            Version: r.Int(),
            Cversion: r.Int(),
            Aversion: r.Int(),
            EphemeralOwner: r.Signed(),
            DataLength: r.Int(),
            NumChildren: r.Int(),
            Pzxid: r.Signed()
        );

    internal void Write(ByteWriter writer) =>
        writer
            .Signed(Czxid)
            .Signed(Mzxid)
            .Signed(Ctime)
            .Signed(Mtime)
            .Signed(Version)
            .Signed(Cversion)
            .Signed(Aversion)
            .Signed(EphemeralOwner)
            .Signed(DataLength)
            .Signed(NumChildren)
            .Signed(Pzxid);
}

/// <summary>A node of ZooKeeper's tree. Its data and its ACL are slices of the stored record.</summary>
/// <param name="Data">The data. Null differs from empty.</param>
/// <param name="Acl">The access control list.</param>
public sealed record Znode(ReadOnlyMemory<byte>? Data, PackedAcl Acl)
{
    /// <summary>The metadata reported to clients.</summary>
    public ZnodeStat Stat =>
        new(
            Czxid,
            Mzxid,
            Ctime,
            Mtime,
            Version,
            (2 * Children.Created) - Children.Count,
            Aversion,
            Owner,
            Length,
            Children.Count,
            Math.Max(Czxid, Children.Zxid)
        );

    internal long Czxid { get; init; }

    internal long Mzxid { get; init; }

    internal long Ctime { get; init; }

    internal long Mtime { get; init; }

    internal int Version { get; init; }

    internal int Aversion { get; init; }

    /// <summary>The session of an ephemeral znode, else 0.</summary>
    internal long Owner { get; init; }

    /// <summary>The time to live after the last data change, or 0 if this is not a TTL node.</summary>
    internal long TtlMs { get; init; }

    internal bool IsContainer { get; init; }

    /// <summary>
    /// The child counters. They have a separate key, so that adding a child does not copy the parent's data.
    /// </summary>
    internal ChildCounters Children { get; init; }

    internal int Length => Data?.Length ?? 0;

    /// <summary>
    /// Returns the change type stored in a record. It lets ZooKeeper events be derived from the key history.
    /// </summary>
    internal static ZnodeChange ChangeOf(ReadOnlyMemory<byte> record) => (ZnodeChange)record.Span[0];

    /// <summary>Decodes a record in constant time.</summary>
    internal static Znode Decode(ReadOnlyMemory<byte> record, ChildCounters children = default)
    {
        var reader = new ByteReader(record[1..]);
        return new Znode(reader.OptionalBytes(), new PackedAcl(reader.Bytes()))
        {
            Czxid = reader.Signed(),
            Mzxid = (long)reader.Fixed64(),
            Ctime = reader.Signed(),
            Mtime = (long)reader.Fixed64(),
            Version = (int)reader.Fixed32(),
            Aversion = (int)reader.Fixed32(),
            Owner = reader.Signed(),
            TtlMs = reader.Signed(),
            IsContainer = reader.Flag(),
            Children = children,
        };
    }

    /// <summary>
    /// Numbers that a write changes have a fixed width. Otherwise a higher revision could make the record one byte
    /// longer, and a full quota would refuse a write that adds nothing.
    /// </summary>
    internal ReadOnlyMemory<byte> Encode(ZnodeChange change) =>
        new ByteWriter(Length + Acl.Bytes.Length + 64)
            .Byte((byte)change)
            .OptionalBytes(Data)
            .Bytes(Acl.Bytes.Span)
            .Signed(Czxid)
            .Fixed64((ulong)Mzxid)
            .Signed(Ctime)
            .Fixed64((ulong)Mtime)
            .Fixed32((uint)Version)
            .Fixed32((uint)Aversion)
            .Signed(Owner)
            .Signed(TtlMs)
            .Flag(IsContainer)
            .WrittenMemory;
}

/// <summary>The child statistics of a znode.</summary>
/// <param name="Created">The total number of children created, which is the next sequence number.</param>
/// <param name="Count">The current number of children.</param>
/// <param name="Zxid">The revision at which a child was last created or deleted, or 0.</param>
internal readonly record struct ChildCounters(int Created, int Count, long Zxid)
{
    public static ChildCounters Decode(KeyVersion version)
    {
        var reader = new ByteReader(version.Value.Read());
        return new ChildCounters((int)reader.Fixed32(), (int)reader.Fixed32(), version.ModRevision);
    }

    public ReadOnlyMemory<byte> Encode() => new ByteWriter(8).Fixed32((uint)Created).Fixed32((uint)Count).WrittenMemory;
}
