namespace PaxosStore.Testing;

/// <summary>The error code of a reply.</summary>
public enum ZkError
{
    Ok = 0,
    SystemError = -1,
    RuntimeInconsistency = -2,
    ConnectionLoss = -4,
    Marshalling = -5,
    Unimplemented = -6,
    BadArguments = -8,
    NoNode = -101,
    NoAuth = -102,
    BadVersion = -103,
    NoChildrenForEphemerals = -108,
    NodeExists = -110,
    NotEmpty = -111,
    SessionExpired = -112,
    InvalidAcl = -114,
    AuthFailed = -115,
    NoWatcher = -121,
    ReconfigDisabled = -123,
    SaslRequired = -124,
    QuotaExceeded = -125,
}

public enum ZkEventType
{
    Created = 1,
    Deleted = 2,
    DataChanged = 3,
    ChildrenChanged = 4,
}

public sealed record ZkStat(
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
);

/// <summary>The reply to a connect. Id 0 means that the server refused to resume the session.</summary>
public sealed record ZkSession(long Id, byte[] Password, int TimeoutMs);

/// <summary>A server message after the handshake: a <see cref="ZkReply"/> or a <see cref="ZkEvent"/>.</summary>
public abstract record ZkMessage;

public sealed record ZkEvent(ZkEventType Type, string Path) : ZkMessage;

/// <summary>A reply, or one result of a multi. Fields that its opcode does not have are null.</summary>
public sealed record ZkReply(ZkOp Op, long Zxid, ZkError Error) : ZkMessage
{
    public string? Path { get; init; }

    public string? Data { get; init; }

    public ZkStat? Stat { get; init; }

    /// <summary>Children, ephemeral paths, or the <c>scheme:id</c> of whoAmI, as the server ordered them.</summary>
    public string[]? Names { get; init; }

    public ZkAcl[]? Acl { get; init; }

    public int? Number { get; init; }

    public ZkReply[]? Results { get; init; }

    internal ZkReply WithBody(ZkReader body) =>
        Op switch
        {
            ZkOp.Failed => this with { Number = body.Int() },
            ZkOp.Sasl => this with { Data = body.Text() },
            _ when Error != ZkError.Ok => this,
            ZkOp.Create or ZkOp.Sync => this with { Path = body.Text() },
            ZkOp.Create2 or ZkOp.CreateContainer or ZkOp.CreateTtl => this with
            {
                Path = body.Text(),
                Stat = body.Stat(),
            },
            ZkOp.Exists or ZkOp.SetData or ZkOp.SetAcl => this with { Stat = body.Stat() },
            ZkOp.GetData or ZkOp.Reconfig => this with { Data = body.Text(), Stat = body.Stat() },
            ZkOp.GetAcl => this with
            {
                Acl = body.Vector(() => new ZkAcl(body.Int(), body.Text(), body.Text())),
                Stat = body.Stat(),
            },
            ZkOp.GetChildren or ZkOp.GetEphemerals => this with { Names = body.Names() },
            ZkOp.GetChildren2 => this with { Names = body.Names(), Stat = body.Stat() },
            ZkOp.GetAllChildrenNumber or ZkOp.AddWatch => this with { Number = body.Int() },
            ZkOp.WhoAmI => this with { Names = body.Vector(() => $"{body.Text()}:{body.Text()}") },
            ZkOp.Multi or ZkOp.MultiRead => this with { Results = [.. ReadResults(body)] },
            _ => this,
        };

    private IEnumerable<ZkReply> ReadResults(ZkReader body)
    {
        while (((ZkOp)body.Int(), body.Bool(), (ZkError)body.Int()) is (var op, false, var error))
        {
            yield return new ZkReply(op, Zxid, error).WithBody(body);
        }
    }
}
