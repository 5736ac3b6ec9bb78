using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>Evaluates an alias check, which mirrors the worst status of another service or node.</summary>
internal static class AliasProbe
{
    internal static ProbeResult Run(CatalogView catalog, CatalogCheck alias, CheckDefinition definition)
    {
        var node = definition.AliasNode.IfEmpty(alias.Node);
        var service = definition.AliasService;
        if (service.Length > 0 && catalog.Service(node, service) is null)
        {
            return new ProbeResult(CheckStatus.Critical, $"Service {service} could not be found on node {node}");
        }

        var worst = catalog
            .ChecksOf(node, "")
            .Concat(catalog.ChecksOf(node, service))
            .Select(check => check.Record)
            .Where(check => check.Id != alias.Id || !ConsulNames.AreEqual(node, alias.Node))
            .Select(check => check.Status)
            .DefaultIfEmpty(CheckStatus.Passing)
            .Max();
        return new ProbeResult(worst, worst == CheckStatus.Passing ? "All checks passing." : "Aliased check failing.");
    }
}
