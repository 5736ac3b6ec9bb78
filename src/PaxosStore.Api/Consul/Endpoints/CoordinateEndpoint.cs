using PaxosStore.Api.Consul.Http;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/coordinate/</c>: the network coordinates of nodes, which are all equal.</summary>
internal sealed class CoordinateEndpoint(ConsulStore store, ConsulOptions options) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/coordinate/datacenters", ListDatacentersAsync),
            new("GET", "/v1/coordinate/nodes", call => ListNodesAsync(call, _ => true)),
            new("GET", "/v1/coordinate/node/", call =>
                ListNodesAsync(call, name => ConsulNames.AreEqual(name, call.Argument))
            ),
        ];

    private Task ListDatacentersAsync(ConsulCall call)
    {
        var servers = store
            .Status.Members.Where(member => member.Name.Length > 0)
            .Select(member => new NodeCoordinate(member.Name));
        return call.WriteJsonAsync<DatacenterCoordinates[]>([new(options.Datacenter, AreaID: "wan", [.. servers])]);
    }

    private Task ListNodesAsync(ConsulCall call, Func<string, bool> filter) =>
        store.QueryAsync(call, CatalogTopic.Nodes, catalog =>
            catalog
                .Nodes.Select(node => node.Record.Name)
                .Where(filter)
                .Select(name => new NodeCoordinate(name))
                .ToArray()
        );
}
