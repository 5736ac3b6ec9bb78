using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A node of the catalog.</summary>
[IgnoredFields("Locality")]
[UnsupportedFields(Advice.NoPeering, "PeerName")]
internal sealed record NodeInfo : Indexed
{
    public string ID { get; set; } = "";
    public string Node { get; set; } = "";
    public string Address { get; set; } = "";
    public string Datacenter { get; set; } = "";
    public IReadOnlyDictionary<string, string>? TaggedAddresses { get; set; }
    public IReadOnlyDictionary<string, string>? Meta { get; set; }

    internal static NodeInfo From(Recorded<CatalogNode> node, string datacenter) =>
        new()
        {
            ID = node.Record.Id,
            Node = node.Record.Name,
            Address = node.Record.Address,
            Datacenter = datacenter,
            TaggedAddresses = StringMaps.NullIfEmpty(node.Record.TaggedAddresses),
            Meta = StringMaps.NullIfEmpty(node.Record.Meta),
            CreateIndex = node.CreateRevision,
            ModifyIndex = node.ModRevision,
        };

    internal CatalogNode ToRecord()
    {
        if (Node.Length == 0)
        {
            throw ConsulException.ServerError("Must provide node");
        }

        if (ID.Length > 0 && !ConsulIds.IsUuid(ID))
        {
            var problem = ID.Length == ConsulIds.UuidLength ? "malformed" : "wrong length";
            throw ConsulException.ServerError($"Bad node ID: uuid string is {problem}");
        }

        return new CatalogNode(
            Name: ConsulNames.CheckLength(Node),
            Id: ID,
            Address: Address,
            TaggedAddresses: StringMaps.ToStored(TaggedAddresses),
            Meta: StringMaps.ToStored(Meta),
            IsImplied: false
        );
    }
}

/// <summary>The reply of <c>/v1/catalog/node/</c>.</summary>
internal sealed record NodeServiceMap(NodeInfo Node, Dictionary<string, NodeService> Services);

/// <summary>The reply of <c>/v1/catalog/node-services/</c>.</summary>
internal sealed record NodeServiceList(NodeInfo? Node, NodeService[]? Services);
