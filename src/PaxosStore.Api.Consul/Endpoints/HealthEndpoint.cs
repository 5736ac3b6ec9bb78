using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/health/</c>: services with the status of their checks.</summary>
internal sealed class HealthEndpoint(ConsulStore store, ClientNodes nodes) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/health/service/", ListInstancesAsync),
            new("GET", "/v1/health/checks/", ListServiceChecksAsync),
            new("GET", "/v1/health/node/", ListNodeChecksAsync),
            new("GET", "/v1/health/state/", ListChecksByStateAsync),
        ];

    private Task ListInstancesAsync(ConsulCall call)
    {
        var service = call.RequireArgument("Missing service name");
        var filter = call.Filter<ServiceEntry>();
        var onlyPassing = call.Boolean("passing");
        return store.QueryAsync(call, CatalogTopic.Health(service), catalog =>
        {
            var entries = catalog
                .HealthOf(service, call.FirstTag(), call.FirstNodeMeta())
                .Where(entry => call.MatchesTags(entry.Service.Tags) && call.MatchesNodeMeta(entry.Node.Meta))
                .Where(entry => !onlyPassing || entry.Status == CheckStatus.Passing)
                .Where(filter);
            return nodes.OrderByDistance(catalog, call, entries, entry => entry.Node.Node);
        });
    }

    private Task ListServiceChecksAsync(ConsulCall call)
    {
        var service = call.RequireArgument("Missing service name");
        var hasNodeMeta = call.Has("node-meta");
        return QueryChecksAsync(call, CatalogTopic.Health(service), catalog =>
            catalog
                .InstancesOf(service, nodeMeta: call.FirstNodeMeta())
                .Select(instance => instance.Record)
                .Where(instance =>
                    !hasNodeMeta || call.MatchesNodeMeta(catalog.FindAnyNode(instance.Node)!.Record.Meta)
                )
                .SelectMany(catalog.DescribeChecks)
                .OrderByName(check => $"{check.Node}\0{check.CheckID}")
        );
    }

    private Task ListNodeChecksAsync(ConsulCall call)
    {
        var name = call.RequireArgument("Missing node name");
        return QueryChecksAsync(call, CatalogTopic.Checks, catalog =>
            catalog.FindNode(name) is { } node ? catalog.ChecksOf(node).Select(catalog.Describe) : []
        );
    }

    private Task ListChecksByStateAsync(ConsulCall call)
    {
        var state = call.RequireArgument("Missing check state");
        var status = EnumNames.Parse<CheckStatus>(state);
        return QueryChecksAsync(call, CatalogTopic.Checks, catalog =>
        {
            var candidates = status is CheckStatus.Warning or CheckStatus.Critical
                ? catalog.NodesWithStatus(status.Value)
                : catalog.NodesWithMeta(call.FirstNodeMeta());
            return candidates
                .Where(node => call.MatchesNodeMeta(node.Record.Meta))
                .SelectMany(catalog.ChecksOf)
                .Where(check => state == "any" || check.Record.Status == status)
                .Select(catalog.Describe);
        });
    }

    private Task QueryChecksAsync(
        ConsulCall call,
        CatalogTopic topic,
        Func<ConsulCatalog, IEnumerable<HealthCheck>> find
    )
    {
        var filter = call.Filter<HealthCheck>();
        return store.QueryAsync(call, topic, catalog =>
            nodes.OrderByDistance(catalog, call, find(catalog).Where(filter), check => check.Node)
        );
    }
}
