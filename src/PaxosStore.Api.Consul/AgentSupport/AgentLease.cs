using System.Text.Json;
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

    /// <summary>An agent that has renewed its lease within this time counts as running.</summary>
    internal static readonly TimeSpan RunningTime = TimeSpan.FromSeconds(5);

    internal static FileManifest ReadManifest(CatalogCheck? lease) =>
        lease is { Definition.Length: > 0 }
            ? JsonSerializer.Deserialize(lease.Definition, AgentJson.Default.FileManifest)!
            : new([], []);

    internal static CatalogCheck Create(string node) =>
        new(node, CatalogCheck.NodeAlive, "Serf Health Status")
        {
            Status = CheckStatus.Passing,
            Output = "Agent alive and reachable",
            Ttl = Ttl,
        };

    /// <summary>Returns the lease of a node, even an expired one, or null if the node has no agent.</summary>
    internal static CatalogCheck? Find(CatalogView catalog, string node) =>
        catalog.Check(node, CatalogCheck.NodeAlive)?.Record is { } check && check.IsAgentLease() ? check : null;

    /// <summary>Whether the check's node has an agent, and that agent runs the check.</summary>
    internal static bool IsRunByAgent(CatalogView catalog, CatalogCheck check) =>
        Find(catalog, check.Node) is not null && !NeedsCatalog(check);

    /// <summary>Whether the check is an alias of another node. Only the servers can run such a check.</summary>
    /// <remarks>It does not parse the definition, because a forged backup may hold one that is invalid.</remarks>
    internal static bool NeedsCatalog(CatalogCheck check) =>
        check.Kind == CheckKind.Alias && check.Definition.Contains("\"AliasNode\":", StringComparison.Ordinal);
}
