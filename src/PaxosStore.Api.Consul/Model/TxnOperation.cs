using System.Text;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>One operation of a transaction. A client sets exactly one property.</summary>
[UnsupportedFields("use /v1/session/destroy", "Session")]
internal sealed record TxnOperation
{
    public KvOperation? KV { get; set; }
    public NodeOperation? Node { get; set; }
    public ServiceOperation? Service { get; set; }
    public CheckOperation? Check { get; set; }

    internal VerbOperation Content
    {
        get
        {
            VerbOperation?[] candidates = [KV, Node, Service, Check];
            return candidates.OfType<VerbOperation>().ToArray() is [var only]
                ? only
                : throw ConsulException.BadRequest(
                    "Failed to parse body: an operation needs exactly one of KV, Node, Service and Check"
                );
        }
    }
}

/// <summary>The common part of all operations.</summary>
internal abstract record VerbOperation
{
    /// <summary>
    /// The verb. It is a string, not an enum, so that an unknown verb is reported as a failed operation instead of a
    /// decoding error.
    /// </summary>
    public string Verb { get; set; } = "";

    internal virtual bool IsWrite => KnownVerb != ConsulVerb.Get;

    /// <summary>
    /// Whether Consul finds the errors of <see cref="ToOp"/> only while it applies the transaction, and so reports them
    /// together with those of the other operations.
    /// </summary>
    internal virtual bool FailsWhenApplied => false;

    protected ConsulVerb? KnownVerb => EnumNames.Parse<ConsulVerb>(Verb);

    internal abstract ConsulOp ToOp();

    protected ConsulVerb ParseCatalogVerb(string kind) =>
        KnownVerb is ConsulVerb.Set or ConsulVerb.Cas or ConsulVerb.Get or ConsulVerb.Delete or ConsulVerb.DeleteCas
            ? KnownVerb.Value
            : throw ConsulException.ServerError($"unknown {kind} verb \"{Verb}\"");
}

internal sealed record KvOperation : VerbOperation
{
    public string Key { get; set; } = "";
    public byte[] Value { get; set; } = [];
    public ulong Flags { get; set; }
    public ulong Index { get; set; }
    public string Session { get; set; } = "";

    internal override bool IsWrite => KnownVerb is < ConsulVerb.Get or > ConsulVerb.CheckNotExists;

    internal override bool FailsWhenApplied => KnownVerb is not null && KeyError is null;

    private string? KeyError =>
        (Key, KnownVerb) switch
        {
            ("", not ConsulVerb.DeleteTree) => "Must provide key",

            // The paths of /v1/kv/ cannot name such a key, so a client could not read or delete it there.
            (['/', ..], ConsulVerb.Set or ConsulVerb.Cas or ConsulVerb.Lock) => "Key must not begin with a slash",
            _ => null,
        };

    internal override ConsulOp ToOp()
    {
        var verb = KnownVerb ?? throw ConsulException.ServerError($"unknown KV verb \"{Verb}\"");
        if (KeyError is { } error)
        {
            throw ConsulException.ServerError(error);
        }

        if (Session.Length == 0 && verb is ConsulVerb.Lock or ConsulVerb.Unlock)
        {
            throw ConsulException.ServerError("missing session");
        }

        return new ConsulKvOp(verb, Encoding.UTF8.GetBytes(Key), Value)
        {
            Flags = Flags,
            Index = (long)Index,
            Session = verb switch
            {
                ConsulVerb.Lock => ConsulIds.ParseSession(Session),
                ConsulVerb.Unlock or ConsulVerb.CheckSession => ConsulIds.ParseHolder(Session),
                _ => 0,
            },
        };
    }
}

internal sealed record NodeOperation : VerbOperation
{
    public NodeInfo Node { get; set; } = new();

    internal override ConsulOp ToOp() => new CatalogOp(ParseCatalogVerb("Node"), Node.ModifyIndex, Node.ToRecord());
}

internal sealed record ServiceOperation : VerbOperation
{
    public string Node { get; set; } = "";
    public NodeService Service { get; set; } = new();

    internal override ConsulOp ToOp()
    {
        var verb = ParseCatalogVerb("Service");
        var service = Service.ToRecord(Node, requiresName: verb is ConsulVerb.Set or ConsulVerb.Cas);
        return new CatalogOp(verb, Service.ModifyIndex, service);
    }
}

internal sealed record CheckOperation : VerbOperation
{
    public HealthCheck Check { get; set; } = new();

    internal override ConsulOp ToOp() =>
        new CatalogOp(ParseCatalogVerb("Check"), Check.ModifyIndex, Check.ToRecord(Check.Node));
}
