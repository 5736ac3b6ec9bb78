using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;

namespace PaxosStore.Testing;

/// <summary>The opcode of a request, or of a result in a multi.</summary>
public enum ZkOp
{
    CloseSession = -11,
    Failed = -1,
    Create = 1,
    Delete = 2,
    Exists = 3,
    GetData = 4,
    SetData = 5,
    GetAcl = 6,
    SetAcl = 7,
    GetChildren = 8,
    Sync = 9,
    Ping = 11,
    GetChildren2 = 12,
    Check = 13,
    Multi = 14,
    Create2 = 15,
    Reconfig = 16,
    CheckWatches = 17,
    RemoveWatches = 18,
    CreateContainer = 19,
    CreateTtl = 21,
    MultiRead = 22,
    Auth = 100,
    SetWatches = 101,
    Sasl = 102,
    GetEphemerals = 103,
    GetAllChildrenNumber = 104,
    SetWatches2 = 105,
    AddWatch = 106,
    WhoAmI = 107,
}

/// <summary>The flags of a create.</summary>
public enum ZkMode
{
    Persistent,
    Ephemeral,
    Sequential,
    EphemeralSequential,
    Container,
    Ttl,
    TtlSequential,
}

/// <summary>The watch type in a checkWatches or removeWatches request.</summary>
public enum ZkWatchType
{
    Child = 1,
    Data = 2,
    Any = 3,
    Persistent = 4,
    Recursive = 5,
}

/// <summary>One entry of an ACL.</summary>
public sealed record ZkAcl(int Permissions, string? Scheme, string? Id)
{
    public const int Read = 1,
        Write = 2,
        Create = 4,
        Delete = 8,
        Admin = 16,
        All = 31;

    public static ZkAcl World(int permissions = All) => new(permissions, "world", "anyone");

    /// <summary>
    /// Creates an entry for clients that authenticate with <paramref name="credentials"/>, in the form
    /// <c>user:password</c>.
    /// </summary>
    [SuppressMessage("Security", "CA5350", Justification = "ZooKeeper's digest scheme is SHA-1.")]
    public static ZkAcl Digest(string credentials, int permissions = All) =>
        new(
            permissions,
            "digest",
            $"{credentials.Split(':')[0]}:{Convert.ToBase64String(SHA1.HashData(Encoding.UTF8.GetBytes(credentials)))}"
        );

    public override string ToString() => $"{Scheme ?? "null"}:{Id ?? "null"}={Permissions}";
}

/// <summary>
/// A request without its xid. The constructor takes any fields, so that tests can send malformed requests too.
/// </summary>
public sealed class ZkRequest(ZkOp op, params object?[] fields)
{
    public ZkOp Op => op;

    public IReadOnlyList<object?> Fields => fields;

    public byte[] Body { get; } = ZkWire.Encode(fields);

    /// <summary>
    /// Builds a create request with the opcode that the Java client uses for the mode. The default ACL is open.
    /// </summary>
    public static ZkRequest Create(
        string path,
        string? data = "",
        ZkMode mode = ZkMode.Persistent,
        ZkAcl[]? acl = null
    ) => new(mode == ZkMode.Container ? ZkOp.CreateContainer : ZkOp.Create, path, data, acl ?? [ZkAcl.World()], mode);

    public static ZkRequest CreateTtl(string path, long milliseconds) =>
        new(ZkOp.CreateTtl, path, "", new[] { ZkAcl.World() }, ZkMode.Ttl, milliseconds);

    public static ZkRequest Delete(string path, int version = -1) => new(ZkOp.Delete, path, version);

    public static ZkRequest SetData(string path, string? data, int version = -1) =>
        new(ZkOp.SetData, path, data, version);

    public static ZkRequest SetAcl(string path, ZkAcl[] acl, int version = -1) => new(ZkOp.SetAcl, path, acl, version);

    public static ZkRequest Check(string path, int version) => new(ZkOp.Check, path, version);

    public static ZkRequest Exists(string path, bool watch = false) => new(ZkOp.Exists, path, watch);

    public static ZkRequest GetData(string path, bool watch = false) => new(ZkOp.GetData, path, watch);

    public static ZkRequest GetChildren(string path, bool watch = false) => new(ZkOp.GetChildren, path, watch);

    public static ZkRequest GetAcl(string path) => new(ZkOp.GetAcl, path);

    public static ZkRequest Sync(string path = "/") => new(ZkOp.Sync, path);

    public static ZkRequest Ping() => new(ZkOp.Ping);

    public static ZkRequest CloseSession() => new(ZkOp.CloseSession);

    public static ZkRequest Auth(string credentials, string scheme = "digest") =>
        new(ZkOp.Auth, 0, scheme, credentials);

    public static ZkRequest AddWatch(string path, bool recursive) => new(ZkOp.AddWatch, path, recursive ? 1 : 0);

    public static ZkRequest CheckWatches(string path, ZkWatchType type) => new(ZkOp.CheckWatches, path, type);

    public static ZkRequest RemoveWatches(string path, ZkWatchType type) => new(ZkOp.RemoveWatches, path, type);

    public static ZkRequest SetWatches(long zxid, string[] data, string[] exist, string[] child) =>
        new(ZkOp.SetWatches, zxid, data, exist, child);

    public static ZkRequest Multi(params ZkRequest[] operations) => Batch(ZkOp.Multi, operations);

    public static ZkRequest MultiRead(params ZkRequest[] operations) => Batch(ZkOp.MultiRead, operations);

    public override string ToString()
    {
        var shown = fields.Where(item => op is not (ZkOp.Multi or ZkOp.MultiRead) || item is ZkRequest);
        return $"{op}({string.Join(", ", shown.Select(Show))})";
    }

    internal static string Show(object? field) =>
        field switch
        {
            null => "null",
            string { Length: > 200 } text => $"{text.Length} characters",
            string text =>
                $"'{string.Concat(text.Select(c => c is >= ' ' and <= '~' ? c.ToString() : $"\\u{(int)c:x4}"))}'",
            object[] vector => $"[{string.Join(", ", vector.Select(Show))}]",
            _ => field.ToString()!,
        };

    private static ZkRequest Batch(ZkOp op, ZkRequest[] operations) =>
        new(
            op,
            [.. operations.SelectMany(operation => new object[] { operation.Op, false, -1, operation }), -1, true, -1]
        );
}
