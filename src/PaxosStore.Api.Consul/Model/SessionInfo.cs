using System.Text.Json.Serialization;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A session. Consul accepts unknown fields in this request.</summary>
[IgnoredFields(IgnoredFieldsAttribute.Any)]
internal sealed record SessionInfo : Indexed
{
    private static readonly TimeSpan MaxTtl = TimeSpan.FromHours(24);

    public string ID { get; set; } = "";
    public string Name { get; set; } = "";
    public string Node { get; set; } = "";

    [JsonConverter(typeof(LockDelayConverter))]
    public TimeSpan LockDelay { get; set; } = TimeSpan.FromSeconds(15);
    public string Behavior { get; set; } = "release";

    [JsonConverter(typeof(DurationTextConverter))]
    public string TTL { get; set; } = "";
    public string[]? NodeChecks { get; set; }
    public SessionServiceCheck[]? ServiceChecks { get; set; }

    /// <summary>The older name of <see cref="NodeChecks"/>.</summary>
    [OmitEmpty]
    public string[]? Checks { get; set; }

    internal static SessionInfo From(Recorded<CatalogSession> recorded)
    {
        var session = recorded.Record;
        var serviceChecks = session.ServiceChecks.Select(id => new SessionServiceCheck { ID = id }).ToArray();
        return new SessionInfo
        {
            ID = ConsulIds.FormatSession(session.Id),
            Name = session.Name,
            Node = session.Node,
            LockDelay = session.LockDelay,
            Behavior = session.DeletesKeys ? "delete" : "release",
            TTL = session.Ttl,
            NodeChecks = [.. session.NodeChecks],
            ServiceChecks = serviceChecks.Length > 0 ? serviceChecks : null,
            CreateIndex = recorded.CreateRevision,
            ModifyIndex = recorded.ModRevision,
        };
    }

    internal CatalogSession ToRecord(TimeSpan minTtl)
    {
        if (Behavior is not ("release" or "delete"))
        {
            throw ConsulException.ServerError($"Invalid Behavior setting '{Behavior}'");
        }

        // As in Consul, a session lasts twice its TTL. Some clients halve their value to compensate.
        var lifetime = 2 * ParseTtl(minTtl);
        var usesDefaultChecks = NodeChecks is null && Checks is null;
        return new CatalogSession(
            Id: 0,
            Name: Name,
            Node: Node,
            LockDelay: new TimeSpan(Math.Max(LockDelay.Ticks, 0)),
            DeletesKeys: Behavior == "delete",
            Ttl: TTL,
            Lifetime: lifetime,
            NodeChecks: usesDefaultChecks ? [CatalogCheck.NodeAlive] : [.. (NodeChecks ?? []).Union(Checks ?? [])],
            ServiceChecks: [.. (ServiceChecks ?? []).Select(check => check.ID)]
        );
    }

    private TimeSpan ParseTtl(TimeSpan minTtl)
    {
        var ttl = GoSyntax.ParseDuration(TTL.IfEmpty("0"))
            ?? throw ConsulException.ServerError($"Session TTL '{TTL}' invalid: time: invalid duration \"{TTL}\"");
        if (ttl != TimeSpan.Zero && (ttl < minTtl || ttl > MaxTtl))
        {
            var nanoseconds = ttl.Ticks * TimeSpan.NanosecondsPerTick;
            var range = $"[{GoSyntax.FormatDuration(minTtl)}={GoSyntax.FormatDuration(MaxTtl)}]";
            throw ConsulException.ServerError($"Invalid Session TTL '{nanoseconds}', must be between {range}");
        }

        return ttl;
    }
}

/// <summary>A service check that ends a session when it turns critical.</summary>
internal sealed record SessionServiceCheck
{
    public string ID { get; set; } = "";
    public string Namespace { get; } = "";
}
