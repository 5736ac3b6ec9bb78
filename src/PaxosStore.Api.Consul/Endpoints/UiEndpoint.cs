using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/internal/ui/</c>: the summaries that dashboards read.</summary>
internal sealed class UiEndpoint(ConsulStore store) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/internal/ui/services", call => store.QueryAsync(call, CatalogTopic.Checks, ListServices)),
            new("GET", "/v1/internal/ui/nodes", call => store.QueryAsync(call, CatalogTopic.Checks, ListNodes)),
            new("GET", "/v1/internal/ui/node/", GetNodeAsync),
        ];

    private Task GetNodeAsync(ConsulCall call)
    {
        var name = call.RequireArgument("Missing node name");
        return store.QueryAsync(call, CatalogTopic.Checks, catalog =>
            Summarize(catalog, catalog.FindNode(name) ?? throw ConsulException.NotFound(""))
        );
    }

    private static ServiceSummary[] ListServices(ConsulCatalog catalog)
    {
        var names = catalog
            .SampledServices.Select(service => service.Record.Name)
            .Distinct(StringComparer.OrdinalIgnoreCase);
        var services = names.SelectMany(name => catalog.HealthOf(name)).GroupBy(entry => entry.Service.Service);
        return [.. services.OrderBy(instances => instances.Key, StringComparer.Ordinal).Select(Summarize)];
    }

    private static NodeSummary[] ListNodes(ConsulCatalog catalog) =>
        [.. catalog.Nodes.Select(node => Summarize(catalog, node))];

    private static ServiceSummary Summarize(IGrouping<string, ServiceEntry> instances)
    {
        var checks = instances
            .SelectMany(entry => entry.Checks)
            .DistinctBy(check => (check.Node, check.CheckID))
            .ToLookup(check => check.Status);
        return new ServiceSummary(
            Name: instances.Key,
            Tags: [.. instances.SelectMany(entry => entry.Service.Tags ?? []).Distinct()],
            Nodes: [.. instances.Select(entry => entry.Node.Node).Distinct()],
            InstanceCount: instances.Count(),
            ChecksPassing: checks[CheckStatus.Passing].Count(),
            ChecksWarning: checks[CheckStatus.Warning].Count(),
            ChecksCritical: checks[CheckStatus.Critical].Count()
        );
    }

    private static NodeSummary Summarize(ConsulCatalog catalog, Recorded<CatalogNode> node) =>
        new(
            ID: node.Record.Id,
            Node: node.Record.Name,
            Address: node.Record.Address,
            Meta: node.Record.Meta,
            Services: [.. catalog.ServicesOf(node.Record.Name).Select(NodeService.From)],
            Checks: [.. catalog.ChecksOf(node).Select(catalog.Describe)]
        );
}
