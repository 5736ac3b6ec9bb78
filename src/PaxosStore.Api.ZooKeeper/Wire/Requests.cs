using System.Collections.Immutable;
using System.Text;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>The first frame of a connection.</summary>
/// <param name="HasReadOnly">
/// Whether the request includes the read-only flag. If so, the reply must include it too.
/// </param>
internal sealed record ConnectRequest(
    long LastZxid,
    int TimeoutMs,
    long SessionId,
    ReadOnlyMemory<byte> Password,
    bool HasReadOnly
)
{
    /// <exception cref="FormatException">The frame is too short.</exception>
    public static ConnectRequest Decode(ReadOnlyMemory<byte> frame)
    {
        var reader = new JuteReader(frame);
        reader.Int();
        return new ConnectRequest(
            reader.Long(),
            reader.Int(),
            reader.Long(),
            reader.Buffer().GetValueOrDefault(),
            reader.Remaining > 0
        );
    }
}

/// <summary>A request with its xid, which the reply must echo, and its frame size.</summary>
internal readonly record struct Call(int Xid, Request Request, int Bytes);

/// <summary>The kinds of watches that a connection holds on one path.</summary>
[Flags]
internal enum WatchKinds
{
    None = 0,
    Data = 1,
    Children = 2,
    Persistent = 4,
    Recursive = 8,
    Any = Data | Children | Persistent | Recursive,
}

/// <summary>The body of a request.</summary>
internal abstract record Request
{
    /// <summary>
    /// Decodes a request. Returns a <see cref="Refused"/> if the body is malformed or the type is unknown.
    /// </summary>
    public static Request Decode(OpCode type, JuteReader body)
    {
        try
        {
            var request = Parse(type, body);
            return HasDeepRecursiveWatch(request) ? new Refused(ZnodeError.BadArguments) : request;
        }
        catch (FormatException)
        {
            return new Refused(ZnodeError.Marshalling);
        }
    }

    private static bool HasDeepRecursiveWatch(Request request)
    {
        return request switch
        {
            AddWatch { Kind: WatchKinds.Recursive } add => IsDeep(add.Path),
            SetWatches set => set.Recursive.Any(IsDeep),
            _ => false,
        };

        static bool IsDeep(string path) => path.AsSpan().Count('/') > Watcher.MaxRecursiveDepth;
    }

    private static Request Parse(OpCode type, JuteReader body) =>
        type switch
        {
            OpCode.Create
            or OpCode.Create2
            or OpCode.CreateContainer
            or OpCode.CreateTtl
            or OpCode.Delete
            or OpCode.SetData
            or OpCode.Check => new Write([ParseOp(type, body)], [type], IsMulti: false),
            OpCode.SetAcl => new Write([new ZnodeSetAcl(body.Text(), body.Acl(), body.Int())], [type], IsMulti: false),
            OpCode.Restore => new Write([new ZnodeRestore(body.Text(), body.Stat())], [type], IsMulti: false),
            OpCode.Multi => ParseMulti(body),
            OpCode.Exists or OpCode.GetData or OpCode.GetChildren or OpCode.GetChildren2 => new Read(
                type,
                body.Text(),
                body.Bool()
            ),
            OpCode.GetAcl or OpCode.GetAllChildrenNumber => new Read(type, body.Text(), Watches: false),
            OpCode.MultiRead => new MultiRead([
                .. ReadItems(body)
                    .Select(item =>
                        item is OpCode.GetData or OpCode.GetChildren
                            ? new Read(item, body.Text(), body.Bool())
                            : throw new FormatException("A multiRead may contain only reads.")
                    ),
            ]),
            OpCode.Sync => new Sync(body.OptionalText()),
            OpCode.Ping => new Ping(),
            OpCode.CheckWatches or OpCode.RemoveWatches => new CheckWatches(
                body.Text(),
                ReadWatchType(body.Int()),
                Removes: type == OpCode.RemoveWatches
            ),
            OpCode.AddWatch => new AddWatch(body.Text(), ReadWatchMode(body.Int())),
            OpCode.SetWatches => new SetWatches(body.Long(), body.Texts(), body.Texts(), body.Texts(), [], []),
            OpCode.SetWatches2 => new SetWatches(
                body.Long(),
                body.Texts(),
                body.Texts(),
                body.Texts(),
                body.Texts(),
                body.Texts()
            ),
            OpCode.Auth => ParseAuth(body),
            OpCode.Sasl => new Sasl(body.OptionalText() ?? ""),
            OpCode.GetEphemerals => new GetEphemerals(
                body.OptionalText() is { } prefix && prefix.Trim() is not ("" or "/") ? prefix : ""
            ),
            OpCode.WhoAmI => new WhoAmI(),
            OpCode.CloseSession => new CloseSession(),

            // This includes reconfig, because old clients crash on its specific error code, ReconfigDisabled.
            _ => new Refused(ZnodeError.Unimplemented),
        };

    private static ZnodeOp ParseOp(OpCode type, JuteReader body) =>
        type switch
        {
            OpCode.Create or OpCode.Create2 or OpCode.CreateContainer or OpCode.CreateTtl => new ZnodeCreate(
                body.Text(),
                body.Buffer(),
                body.Acl(),
                (CreateMode)body.Int(),
                type == OpCode.CreateTtl ? body.Long() : -1
            ),
            OpCode.Delete => new ZnodeDelete(body.Text(), body.Int()),
            OpCode.SetData => new ZnodeSetData(body.Text(), body.Buffer(), body.Int()),
            OpCode.Check => new ZnodeCheck(body.Text(), body.Int()),
            _ => throw new FormatException("A multi may contain only writes and checks."),
        };

    private static Write ParseMulti(JuteReader body)
    {
        var ops = ImmutableArray.CreateBuilder<ZnodeOp>();
        var types = ImmutableArray.CreateBuilder<OpCode>();
        foreach (var type in ReadItems(body))
        {
            ops.Add(ParseOp(type, body));

            // The result of a create has one of two types: with a Stat, or without.
            types.Add(
                ops[^1] switch
                {
                    ZnodeCreate create when type == OpCode.Create2 || create.Mode >= CreateMode.Container =>
                        OpCode.Create2,
                    ZnodeCreate => OpCode.Create,
                    _ => type,
                }
            );
        }

        return new Write(ops.DrainToImmutable(), types.DrainToImmutable(), IsMulti: true);
    }

    /// <summary>
    /// Reads the header of each item of a multi. The caller reads the item's body before it asks for the next.
    /// </summary>
    private static IEnumerable<OpCode> ReadItems(JuteReader body)
    {
        // The limit bounds the work of one log entry. Every multi of the default request size fits.
        const int MaxItems = 80_000;
        var count = 0;
        while ((body.Int(), body.Bool(), body.Int()) is (var type, false, _))
        {
            if (++count > MaxItems)
            {
                throw new FormatException("The multi has too many operations.");
            }

            yield return (OpCode)type;
        }
    }

    private static Auth ParseAuth(JuteReader body)
    {
        body.Int();

        // Replace invalid UTF-8 instead of refusing it. ZooKeeper does the same before it hashes a password, and the
        // digests must match.
        return new Auth(
            body.OptionalText() ?? "",
            body.Buffer() is { } bytes ? Encoding.UTF8.GetString(bytes.Span) : null
        );
    }

    private static WatchKinds ReadWatchType(int type) =>
        type switch
        {
            1 => WatchKinds.Children,
            2 => WatchKinds.Data,
            3 => WatchKinds.Any,
            4 => WatchKinds.Persistent,
            5 => WatchKinds.Recursive,
            _ => throw new FormatException("The watch type is unknown."),
        };

    private static WatchKinds ReadWatchMode(int mode) =>
        mode switch
        {
            0 => WatchKinds.Persistent,
            1 => WatchKinds.Recursive,
            _ => throw new FormatException("The watch mode is unknown."),
        };

    /// <param name="Types">The opcode of each operation's result.</param>
    internal sealed record Write(ImmutableArray<ZnodeOp> Ops, ImmutableArray<OpCode> Types, bool IsMulti) : Request;

    internal sealed record Read(OpCode Type, string Path, bool Watches) : Request;

    internal sealed record MultiRead(ImmutableArray<Read> Reads) : Request;

    internal sealed record Sync(string? Path) : Request;

    internal sealed record Ping : Request;

    internal sealed record CheckWatches(string Path, WatchKinds Kinds, bool Removes) : Request;

    internal sealed record AddWatch(string Path, WatchKinds Kind) : Request;

    /// <summary>
    /// Restores a client's watches after a reconnect. <paramref name="Zxid"/> is the last zxid that the client saw.
    /// </summary>
    internal sealed record SetWatches(
        long Zxid,
        ImmutableArray<string> Data,
        ImmutableArray<string> Exist,
        ImmutableArray<string> Children,
        ImmutableArray<string> Persistent,
        ImmutableArray<string> Recursive
    ) : Request;

    internal sealed record Auth(string Scheme, string? Credential) : Request;

    internal sealed record Sasl(string Token) : Request;

    internal sealed record GetEphemerals(string Prefix) : Request;

    internal sealed record WhoAmI : Request;

    internal sealed record CloseSession : Request;

    /// <summary>A rejected request, whose reply contains only an error code.</summary>
    internal sealed record Refused(ZnodeError Error, int? OversizedBytes = null) : Request;
}
