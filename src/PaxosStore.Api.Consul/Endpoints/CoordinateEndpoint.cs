using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/coordinate/</c>: the network coordinates of nodes, which are all equal.</summary>
internal sealed class CoordinateEndpoint(ConsulStore store, ConsulOptions options) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/coordinate/datacenters", ListDatacentersAsync),
            new("GET", "/v1/coordinate/nodes", ListNodesAsync),
            new("GET", "/v1/coordinate/node/", GetNodeAsync),
        ];

    private Task ListDatacentersAsync(ConsulCall call)
    {
        var servers = store
            .Status.Members.Where(member => member.Name.Length > 0)
            .Select(member => new NodeCoordinate(member.Name));
        return call.WriteJsonAsync<DatacenterCoordinates[]>([new(options.Datacenter, AreaID: "wan", [.. servers])]);
    }

    private Task ListNodesAsync(ConsulCall call) =>
        store.QueryAsync(call, CatalogTopic.Nodes, catalog =>
            catalog.Nodes.Select(node => new NodeCoordinate(node.Record.Name)).ToArray()
        );

    private Task GetNodeAsync(ConsulCall call) => store.QueryAsync(call, state =>
        {
            var catalog = store.OpenCatalog(state);
            var index = catalog.Records.LastChange(CatalogTopic.Nodes);
            return new BlockingResult(index, CatalogTopic.Nodes.Range, () => WriteNodeAsync(call, catalog));
        });

    private static Task WriteNodeAsync(ConsulCall call, ConsulCatalog catalog) =>
        catalog.FindNode(call.Argument) is { } node
            ? call.WriteJsonAsync<NodeCoordinate[]>([new NodeCoordinate(node.Record.Name)])
            : call.WriteEmptyAsync(StatusCodes.Status404NotFound);
}
