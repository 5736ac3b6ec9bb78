using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A health check with its current status.</summary>
[IgnoredFields("Interval", "Timeout", "ExposedPort")]
[UnsupportedFields(Advice.NoPeering, "PeerName")]
internal record HealthCheck : Indexed
{
    public string Node { get; set; } = "";
    public string CheckID { get; set; } = "";
    public string Name { get; set; } = "";
    public CheckStatus Status { get; set; } = CheckStatus.Critical;
    public string Notes { get; set; } = "";
    public string Output { get; set; } = "";
    public string ServiceID { get; set; } = "";
    public string ServiceName { get; set; } = "";
    public IReadOnlyList<string>? ServiceTags { get; set; }
    public string Type { get; set; } = "";

    [NotFilterable]
    public ExternalCheckDefinition Definition { get; set; } = ExternalCheckDefinition.None;

    internal static HealthCheck From(Recorded<CatalogCheck> recorded, IReadOnlyList<string>? serviceTags)
    {
        // Consul shows the definition only of checks that were registered through the catalog.
        var check = recorded.Record;
        var definition = ExternalCheckDefinition.From(check);
        return new HealthCheck
        {
            Node = check.Node,
            CheckID = check.Id,
            Name = check.Name,
            Status = check.Status,
            Notes = check.Notes,
            Output = check.Output,
            ServiceID = check.ServiceId,
            ServiceName = check.ServiceName,
            ServiceTags = serviceTags,
            Type = EnumNames.Format(check.Kind).IfEmpty(definition.Type).IfEmpty(definition.DefaultType),
            Definition = definition.Type.Length > 0 ? definition with { Type = "" } : definition,
            CreateIndex = recorded.CreateRevision,
            ModifyIndex = recorded.ModRevision,
        };
    }

    /// <summary>Converts a check that a client writes to the catalog. No server runs it.</summary>
    internal CatalogCheck ToRecord(string node)
    {
        if (Node.Length > 0 && !ConsulNames.AreEqual(Node, node))
        {
            throw ConsulException.ServerError($"check node \"{Node}\" does not match node \"{node}\"");
        }

        var id = ConsulNames.CheckLength(CheckID.IfEmpty(Name), CheckRegistration.MaxIdLength);
        if (id.Length == 0)
        {
            throw ConsulException.ServerError(
                $"failed inserting check: give it a CheckID or a Name, on node \"{node}\""
            );
        }

        return new CatalogCheck(node, id, Name)
        {
            ServiceId = ServiceID,
            Status = Status,
            Notes = Notes,
            Output = Output,
            Definition = Definition.ToStored(Type),
        };
    }
}

/// <summary>The body of <c>/v1/agent/check/update/</c>.</summary>
internal sealed record CheckUpdate
{
    public string Status { get; set; } = "";
    public string Output { get; set; } = "";
}
