using System.Collections.Immutable;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A node of the catalog.</summary>
[UnsupportedFields(Advice.NoPeering, "PeerName")]
internal sealed record NodeInfo : Indexed
{
    public string ID { get; set; } = "";
    public string Node { get; set; } = "";
    public string Address { get; set; } = "";
    public string Datacenter { get; set; } = "";
    public IReadOnlyDictionary<string, string>? TaggedAddresses { get; set; }
    public IReadOnlyDictionary<string, string>? Meta { get; set; }

    [OmitEmpty]
    public Locality? Locality { get; set; }

    internal static NodeInfo From(Recorded<CatalogNode> node, string datacenter) =>
        new()
        {
            ID = node.Record.Id,
            Node = node.Record.Name,
            Address = node.Record.Address,
            Datacenter = datacenter,
            TaggedAddresses = StringMaps.NullIfEmpty(node.Record.TaggedAddresses),
            Meta = StringMaps.NullIfEmpty(node.Record.Meta),
            Locality = Locality.From(node.Record.Locality),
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
        )
        {
            Locality = Locality?.ToStored() ?? StringMaps.Empty,
        };
    }
}

/// <summary>The reply of <c>/v1/catalog/node/</c>.</summary>
internal sealed record NodeServiceMap(NodeInfo Node, Dictionary<string, NodeService> Services);

/// <summary>The reply of <c>/v1/catalog/node-services/</c>.</summary>
internal sealed record NodeServiceList(NodeInfo? Node, NodeService[]? Services);

/// <summary>Where a node or a service runs. Only Consul's service mesh acts on it.</summary>
[OmitEmpty]
internal sealed record Locality
{
    public string Region { get; set; } = "";
    public string Zone { get; set; } = "";

    internal static Locality? From(ImmutableSortedDictionary<string, string> stored) =>
        stored.IsEmpty
            ? null
            : new Locality
            {
                Region = stored.GetValueOrDefault(nameof(Region), ""),
                Zone = stored.GetValueOrDefault(nameof(Zone), ""),
            };

    internal ImmutableSortedDictionary<string, string> ToStored() =>
        StringMaps.Empty.Add(nameof(Region), Region).Add(nameof(Zone), Zone);
}
