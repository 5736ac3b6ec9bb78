using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A service instance and its node in one flat object, as <c>/v1/catalog/service/</c> lists them.</summary>
internal sealed class ServiceInstance(NodeInfo node, NodeService service)
{
    public string ID => node.ID;
    public string Node => node.Node;
    public string Address => node.Address;
    public string Datacenter => node.Datacenter;
    public IReadOnlyDictionary<string, string>? TaggedAddresses => node.TaggedAddresses;
    public IReadOnlyDictionary<string, string>? NodeMeta => node.Meta;
    public string ServiceKind => service.Kind;
    public string ServiceID => service.ID;
    public string ServiceName => service.Service;
    public IReadOnlyList<string> ServiceTags => service.Tags ?? [];
    public string ServiceAddress => service.Address;

    [OmitEmpty]
    public Dictionary<string, ServiceAddress>? ServiceTaggedAddresses => service.TaggedAddresses;
    public ServiceWeights ServiceWeights => service.Weights;
    public IReadOnlyDictionary<string, string> ServiceMeta => service.Meta ?? StringMaps.Empty;
    public long ServicePort => service.Port;

    [OmitEmpty]
    public ServicePort[]? ServicePorts => service.Ports;
    public bool ServiceEnableTagOverride => service.EnableTagOverride;

    [OmitEmpty]
    public Locality? ServiceLocality => service.Locality;

    [NotFilterable]
    public ServiceProxy ServiceProxy => service.Proxy;
    public ServiceConnect ServiceConnect => service.Connect;

    [NotFilterable]
    public long CreateIndex => service.CreateIndex;

    [NotFilterable]
    public long ModifyIndex => service.ModifyIndex;
}

/// <summary>A service instance with its node and the checks of both.</summary>
internal sealed record ServiceEntry(NodeInfo Node, NodeService Service, HealthCheck[] Checks)
{
    /// <summary>The worst status of the checks.</summary>
    internal CheckStatus Status => Checks.Select(check => check.Status).DefaultIfEmpty(CheckStatus.Passing).Max();
}
