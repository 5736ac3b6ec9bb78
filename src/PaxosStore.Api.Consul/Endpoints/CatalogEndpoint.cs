using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/catalog/</c>: registers and lists the nodes and services of any host.</summary>
internal sealed class CatalogEndpoint(ConsulStore store, ClientNodes nodes, ConsulOptions options) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/catalog/register", RegisterAsync),
            new("PUT", "/v1/catalog/deregister", DeregisterAsync),
            new("GET", "/v1/catalog/datacenters", call => call.WriteJsonAsync<string[]>([options.Datacenter])),
            new("GET", "/v1/catalog/nodes", ListNodesAsync),
            new("GET", "/v1/catalog/services", ListServicesAsync),
            new("GET", "/v1/catalog/service/", ListInstancesAsync),
            new("GET", "/v1/catalog/node/", GetNodeAsync),
            new("GET", "/v1/catalog/node-services/", ListNodeServicesAsync),
        ];

    private async Task RegisterAsync(ConsulCall call)
    {
        var body = await call.ReadJsonAsync<CatalogRegistration>();
        options.RequireLocalDatacenter(body.Datacenter);
        try
        {
            await store.ExecuteAsync(call, body.ToCommand());
        }
        catch (KvException e) when (e.Code == KvErrorCode.ServiceNotFound)
        {
            throw ConsulException.ServerError(
                $"failed inserting check: Missing service registration on node \"{body.Node}\""
            );
        }
        catch (KvException e) when (e.Code == KvErrorCode.NodeNameReserved)
        {
            throw ConsulException.ServerError(
                $"failed inserting node: Error while renaming Node ID: \"{body.ID}\": Node name {body.Node} is "
                    + "reserved by a live node with another ID"
            );
        }

        await call.WriteJsonAsync(true);
    }

    private async Task DeregisterAsync(ConsulCall call)
    {
        var body = await call.ReadJsonAsync<CatalogDeregistration>();
        options.RequireLocalDatacenter(body.Datacenter);
        if (body.Node.Length == 0)
        {
            throw ConsulException.ServerError("Must provide node");
        }

        // As in Consul, the service takes precedence if the request names both.
        var checkId = body.ServiceID.Length > 0 ? "" : body.CheckID;
        await store.ExecuteAsync(call, new CatalogDeregisterCommand(body.Node, body.ServiceID, checkId));
        await call.WriteJsonAsync(true);
    }

    private Task ListNodesAsync(ConsulCall call)
    {
        var filter = call.Filter<NodeInfo>();
        return store.QueryAsync(call, CatalogTopic.Nodes, catalog =>
        {
            var found = catalog
                .NodesWithMeta(call.FirstNodeMeta())
                .Select(catalog.Describe)
                .Where(node => call.MatchesNodeMeta(node.Meta) && filter(node));
            return nodes.OrderByDistance(catalog, call, found, node => node.Node);
        });
    }

    /// <summary>Lists the service names, each with the tags of all its instances.</summary>
    private Task ListServicesAsync(ConsulCall call)
    {
        var filter = call.Filter<ServiceInstance>();
        var isFiltered = call.Has("node-meta") || call.Has("filter");
        return store.QueryAsync(call, CatalogTopic.Services, catalog =>
            MergeTags(
                catalog,
                isFiltered
                    ? catalog
                        .ScanServices(call.FirstNodeMeta())
                        .Where(service => IsSelected(catalog, catalog.Describe(service)))
                    : catalog.SampledServices
            )
        );

        // A filter must not reveal the data of a node that the caller may not read.
        bool IsSelected(ConsulCatalog catalog, ServiceInstance instance) =>
            catalog.CanRead(AclResource.Node, instance.Node)
            && call.MatchesNodeMeta(instance.NodeMeta)
            && filter(instance);
    }

    /// <summary>Keeps each tag once, so that the read needs memory for its reply, and not for all instances.</summary>
    private static Dictionary<string, string[]> MergeTags(
        ConsulCatalog catalog,
        IEnumerable<Recorded<CatalogService>> instances
    )
    {
        var services = new SortedDictionary<string, OrderedDictionary<string, bool>>(StringComparer.Ordinal);
        foreach (var instance in instances.Select(instance => instance.Record))
        {
            if (!services.TryGetValue(instance.Name, out var tags))
            {
                catalog.Records.Keep(instance.Name);
                services.Add(instance.Name, tags = []);
            }

            foreach (var tag in instance.Tags.Where(tag => tags.TryAdd(tag, true)))
            {
                catalog.Records.Keep(tag);
            }
        }

        return services.ToDictionary(service => service.Key, service => service.Value.Keys.ToArray());
    }

    private Task ListInstancesAsync(ConsulCall call)
    {
        var service = call.RequireArgument("Missing service name");
        var filter = call.Filter<ServiceInstance>();
        return store.QueryAsync(call, CatalogTopic.Instances(service), catalog =>
        {
            var instances = catalog
                .InstancesOf(service, call.FirstTag(), call.FirstNodeMeta())
                .Select(catalog.Describe)
                .Where(instance => call.MatchesTags(instance.ServiceTags) && call.MatchesNodeMeta(instance.NodeMeta))
                .Where(filter);
            return nodes.OrderByDistance(catalog, call, instances, instance => instance.Node);
        });
    }

    private Task GetNodeAsync(ConsulCall call)
    {
        var name = call.RequireArgument("Missing node name");
        var filter = call.Filter<NodeService>();
        return store.QueryAsync(call, CatalogTopic.Node(name), catalog =>
        {
            if (catalog.FindNode(name) is not { } node)
            {
                return null;
            }

            var services = catalog.ServicesOf(name).Select(NodeService.From).Where(filter);
            return new NodeServiceMap(catalog.Describe(node), services.ToDictionary(service => service.ID));
        });
    }

    private Task ListNodeServicesAsync(ConsulCall call)
    {
        var name = call.RequireArgument("Missing node name");
        var filter = call.Filter<NodeService>();
        return store.QueryAsync(call, CatalogTopic.Node(name), catalog =>
        {
            if (catalog.FindNode(name) is not { } node)
            {
                return new NodeServiceList(Node: null, Services: null);
            }

            var services = catalog.ServicesOf(name).Select(NodeService.From).ToList();
            return new NodeServiceList(catalog.Describe(node), services.Count > 0 ? [.. services.Where(filter)] : null);
        });
    }
}
