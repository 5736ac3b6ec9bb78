namespace PaxosStore.Api.Consul.Model;

/// <summary>A service in <c>/v1/internal/ui/services</c>.</summary>
internal sealed record ServiceSummary(
    string Name,
    string[] Tags,
    string[] Nodes,
    int InstanceCount,
    int ChecksPassing,
    int ChecksWarning,
    int ChecksCritical,
    string[]? ExternalSources = null
);

/// <summary>A node in <c>/v1/internal/ui/nodes</c>.</summary>
internal sealed record NodeSummary(
    string ID,
    string Node,
    string Address,
    IReadOnlyDictionary<string, string> Meta,
    NodeService[] Services,
    HealthCheck[] Checks
);
