using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.AgentSupport;

/// <summary>
/// An agent's lease is a stored <c>serfHealth</c> check with a TTL. It runs on log time, so it does not expire while
/// the store has no quorum. Its definition holds the <see cref="FileManifest"/>.
/// </summary>
internal static class AgentLease
{
    /// <summary>With the default lock delay of 15 seconds, a dead host's lock is available within 30 seconds.</summary>
    internal static readonly TimeSpan Ttl = TimeSpan.FromSeconds(12);

    internal static CatalogCheck Create(string node) =>
        new(node, CatalogCheck.NodeAlive, "Serf Health Status")
        {
            Status = CheckStatus.Passing,
            Output = "Agent alive and reachable",
            Ttl = Ttl,
        };

    /// <summary>Only an agent's lease has a TTL and no kind.</summary>
    internal static bool IsLease(CatalogCheck check) =>
        check is { Id: CatalogCheck.NodeAlive, Kind: CheckKind.None, Ttl.Ticks: > 0 };

    /// <summary>Returns the lease of a node, even an expired one, or null if the node has no agent.</summary>
    internal static CatalogCheck? Find(CatalogView catalog, string node) =>
        catalog.Check(node, CatalogCheck.NodeAlive)?.Record is { } check && IsLease(check) ? check : null;

    /// <summary>Whether the node's agent runs a check. Alias checks read the catalog and stay on the servers.</summary>
    internal static bool IsRunByAgent(CatalogView catalog, CatalogCheck check) =>
        check.Kind
            is CheckKind.Http
                or CheckKind.Tcp
                or CheckKind.Udp
                or CheckKind.H2ping
                or CheckKind.Grpc
                or CheckKind.Script
        && Find(catalog, check.Node) is not null;
}
