using System.Text.Json.Serialization;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>A service as an agent shows it.</summary>
internal sealed class AgentService(CatalogService service)
{
    [OmitEmpty]
    public string Kind { get; } = "";
    public string ID => service.Id;
    public string Service => service.Name;
    public IReadOnlyList<string> Tags => service.Tags;
    public IReadOnlyDictionary<string, string> Meta => service.Meta;
    public long Port => service.Port;

    [OmitEmpty]
    public ServicePort[]? Ports => ServicePort.From(service);
    public string Address => service.Address;

    [OmitEmpty]
    public Dictionary<string, ServiceAddress> TaggedAddresses => ServiceAddress.From(service);
    public ServiceWeights Weights => ServiceWeights.From(service);
    public bool EnableTagOverride => service.EnableTagOverride;

    [OmitEmpty]
    public Locality? Locality => Locality.From(service.Locality);

    [OmitEmpty]
    public ServiceConnect? Connect { get; }

    [OmitEmpty, NotFilterable]
    public string ContentHash { get; set; } = "";
}

/// <summary>The combined status of the checks of a service and its node, from best to worst.</summary>
internal enum AggregatedStatus
{
    Passing = CheckStatus.Passing,
    Warning = CheckStatus.Warning,
    Critical = CheckStatus.Critical,
    Maintenance,
}

/// <summary>The reply of <c>/v1/agent/health/service/</c>.</summary>
internal sealed record AgentServiceHealth(
    AggregatedStatus AggregatedStatus,
    AgentService? Service,
    AgentHealthCheck[]? Checks
);

/// <summary>A check in an <see cref="AgentServiceHealth"/>, where Consul blanks its type and definition.</summary>
internal sealed record AgentHealthCheck : HealthCheck
{
    public AgentHealthCheck(HealthCheck check)
        : base(check with { Type = "" }) { }

    [JsonPropertyOrder(1)]
    public new BlankCheckDefinition Definition { get; } = new();
}

/// <summary>A check definition that shows its empty fields.</summary>
internal sealed record BlankCheckDefinition(
    TimeSpan Interval = default,
    TimeSpan Timeout = default,
    TimeSpan DeregisterCriticalServiceAfter = default,
    string HTTP = "",
    Dictionary<string, string[]>? Header = null,
    string Method = "",
    string Body = "",
    bool TLSSkipVerify = false,
    string TCP = ""
);
