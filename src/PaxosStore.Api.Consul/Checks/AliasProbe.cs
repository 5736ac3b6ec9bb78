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
        var checks = catalog
            .ChecksOf(node, "")
            .Concat(catalog.ChecksOf(node, service))
            .Select(check => check.Record)
            .Where(check => check.Id != alias.Id || !ConsulNames.AreEqual(node, alias.Node));
        return Evaluate(node, service, catalog.Service(node, service) is not null, checks);
    }

    /// <param name="node">The name of the aliased node.</param>
    /// <param name="service">The ID of the aliased service, or an empty string.</param>
    /// <param name="hasService">Whether that service exists.</param>
    /// <param name="checks">The checks of both, without the alias itself.</param>
    internal static ProbeResult Evaluate(string node, string service, bool hasService, IEnumerable<CatalogCheck> checks)
    {
        if (service.Length > 0 && !hasService)
        {
            return new ProbeResult(CheckStatus.Critical, $"Service {service} could not be found on node {node}");
        }

        var worst = checks.Select(check => check.Status).DefaultIfEmpty(CheckStatus.Passing).Max();
        return new ProbeResult(worst, worst == CheckStatus.Passing ? "All checks passing." : "Aliased check failing.");
    }
}
