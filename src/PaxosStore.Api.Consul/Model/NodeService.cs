using System.Collections.Immutable;
using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A service instance without its node.</summary>
[IgnoredFields("Datacenter", "ContentHash")]
[UnsupportedFields(Advice.NoMesh, "Kind", "Proxy")]
[UnsupportedFields(Advice.NoPeering, "PeerName")]
[UnsupportedFields(Advice.NoSocket, "SocketPath")]
internal sealed record NodeService : Indexed
{
    [OmitEmpty]
    public string Kind { get; } = "";
    public string ID { get; set; } = "";
    public string Service { get; set; } = "";
    public IReadOnlyList<string>? Tags { get; set; }
    public string Address { get; set; } = "";

    [OmitEmpty]
    public Dictionary<string, ServiceAddress>? TaggedAddresses { get; set; }
    public IReadOnlyDictionary<string, string>? Meta { get; set; }
    public long Port { get; set; }

    [OmitEmpty]
    public ServicePort[]? Ports { get; set; }
    public ServiceWeights Weights { get; set; } = new() { Passing = 1, Warning = 1 };
    public bool EnableTagOverride { get; set; }

    [OmitEmpty]
    public Locality? Locality { get; set; }

    [NotFilterable]
    public ServiceProxy Proxy { get; } = ServiceProxy.None;
    public ServiceConnect Connect { get; set; } = ServiceConnect.None;

    internal static NodeService From(Recorded<CatalogService> service) =>
        new()
        {
            ID = service.Record.Id,
            Service = service.Record.Name,
            Tags = service.Record.Tags,
            Address = service.Record.Address,
            TaggedAddresses = ServiceAddress.From(service.Record),
            Meta = StringMaps.NullIfEmpty(service.Record.Meta),
            Port = service.Record.Port,
            Ports = ServicePort.From(service.Record),
            Weights = ServiceWeights.From(service.Record),
            EnableTagOverride = service.Record.EnableTagOverride,
            Locality = Locality.From(service.Record.Locality),
            CreateIndex = service.CreateRevision,
            ModifyIndex = service.ModRevision,
        };

    internal bool HasTag(string tag) => Tags?.Contains(tag, StringComparer.OrdinalIgnoreCase) == true;

    internal CatalogService ToRecord(string node, bool requiresName = true)
    {
        if (requiresName && Service.Length == 0)
        {
            throw ConsulException.ServerError("Must provide service name with ID");
        }

        if (Connect.Native || Connect.SidecarService is not null)
        {
            throw ConsulException.BadRequest($"Connect is not supported by PaxosStore: {Advice.NoMesh}");
        }

        // Go clients send zero weights unless they set them. Consul's catalog replaces invalid weights with 1.
        var hasValidWeights = Weights is { Passing: > 0, Warning: >= 0 };
        return new CatalogService(
            Node: node,
            Id: ConsulNames.CheckLength(ID.IfEmpty(Service)),
            Name: ConsulNames.CheckLength(Service),
            Tags: [.. Tags ?? []],
            Address: Address,
            Port: ServicePort.GetDefault(Ports, Port),
            TaggedAddresses: ServiceAddress.ToStored(TaggedAddresses),
            Meta: StringMaps.ToStored(Meta),
            PassingWeight: hasValidWeights ? Weights.Passing : 1,
            WarningWeight: hasValidWeights ? Weights.Warning : 1,
            EnableTagOverride: EnableTagOverride
        )
        {
            Locality = Locality?.ToStored() ?? StringMaps.Empty,
            Ports = [.. (Ports ?? []).Select(port => new NamedPort(port.Name, port.Port))],
        };
    }
}

/// <summary>An additional address of a service. The store keeps it as "port address".</summary>
internal sealed record ServiceAddress
{
    public string Address { get; set; } = "";
    public long Port { get; set; }

    internal static Dictionary<string, ServiceAddress> From(CatalogService service) =>
        service.TaggedAddresses.ToDictionary(entry => entry.Key, entry => Parse(entry.Value));

    internal static ImmutableSortedDictionary<string, string> ToStored(Dictionary<string, ServiceAddress>? addresses) =>
        StringMaps.ToStored(
            addresses?.ToDictionary(entry => entry.Key, entry => $"{entry.Value.Port} {entry.Value.Address}")
        );

    /// <summary>Returns the tags that Consul adds for an IP address. A host name gets none.</summary>
    internal static string[] DefaultTags(string address) =>
        GoSyntax.ParseIP(address)?.AddressFamily switch
        {
            null => [],
            AddressFamily.InterNetwork => ["lan_ipv4", "wan_ipv4"],
            _ => ["lan_ipv6", "wan_ipv6"],
        };

    private static ServiceAddress Parse(string stored)
    {
        var parts = stored.Split(' ', 2);
        return new ServiceAddress { Address = parts[1], Port = long.Parse(parts[0], CultureInfo.InvariantCulture) };
    }
}

/// <summary>The weight of an instance in SRV records, by its status.</summary>
internal sealed record ServiceWeights
{
    public long Passing { get; set; }
    public long Warning { get; set; }

    internal static ServiceWeights From(CatalogService service) =>
        new() { Passing = service.PassingWeight, Warning = service.WarningWeight };
}

/// <summary>The mesh settings of a service. They must be empty.</summary>
[OmitEmpty]
internal sealed record ServiceConnect
{
    internal static readonly ServiceConnect None = new();

    public bool Native { get; set; }

    /// <summary>Even an empty object asks for a sidecar.</summary>
    [NotFilterable]
    public JsonElement? SidecarService { get; set; }
}

/// <summary>The empty proxy settings that Consul shows for an ordinary service.</summary>
internal sealed record ServiceProxy(
    IReadOnlyDictionary<string, string> MeshGateway,
    IReadOnlyDictionary<string, string> Expose
)
{
    internal static readonly ServiceProxy None = new(StringMaps.Empty, StringMaps.Empty);
}
