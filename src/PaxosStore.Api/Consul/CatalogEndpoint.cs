using System.Text.Json;
using PaxosStore.Kv.Catalog;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/catalog/</c>: registers and lists nodes and services of any host.</summary>
internal sealed class CatalogEndpoint(ConsulReads reads) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/catalog/register", RegisterAsync),
            new("PUT", "/v1/catalog/deregister", DeregisterAsync),
            new("GET", "/v1/catalog/datacenters", call =>
                call.JsonAsync(json => json.List([ConsulCatalog.Datacenter], json.WriteStringValue))
            ),
            new("GET", "/v1/catalog/nodes", NodesAsync),
            new("GET", "/v1/catalog/services", ServicesAsync),
            new("GET", "/v1/catalog/service/", InstancesAsync),
            new("GET", "/v1/catalog/node/", NodeAsync),
            new("GET", "/v1/catalog/node-services/", NodeServicesAsync),
        ];

    private async Task RegisterAsync(ConsulCall call)
    {
        var body = await CatalogBodies.ObjectAsync(call);
        DemandThisDatacenter(body);
        var node = CatalogBodies.Node(body);
        var service = body.Field("Service") is { } given ? CatalogBodies.Service(given, node.Name) : null;
        var checks = CatalogBodies.Checks(body).Select(check => CatalogBodies.Check(check, node.Name));
        if (body.Field("Check") is { } single)
        {
            checks = checks.Append(CatalogBodies.Check(single, node.Name));
        }

        try
        {
            await reads
                .For(call)
                .ExecuteAsync(
                    new CatalogRegisterCommand(
                        node,
                        KeepsNode: body.Flag("SkipNodeUpdate"),
                        service,
                        [.. checks],
                        KeepsStatus: false,
                        ReplacesChecks: false
                    ),
                    call.Gone
                );
        }
        catch (KvException e) when (e.Code == KvErrorCode.ServiceNotFound)
        {
            throw ConsulException.Fault(
                $"failed inserting check: Missing service registration on node \"{node.Name}\""
            );
        }

        await call.JsonAsync(json => json.WriteBooleanValue(true));
    }

    private async Task DeregisterAsync(ConsulCall call)
    {
        var body = await CatalogBodies.ObjectAsync(call);
        DemandThisDatacenter(body);
        if (body.Text("Node") is not { Length: > 0 } node)
        {
            throw ConsulException.Fault("Must provide node");
        }

        await reads
            .For(call)
            .ExecuteAsync(new CatalogDeregisterCommand(node, body.Text("ServiceID"), body.Text("CheckID")), call.Gone);
        await call.JsonAsync(json => json.WriteBooleanValue(true));
    }

    private Task NodesAsync(ConsulCall call)
    {
        var filter = Filter.Of(call, Filter.Node);
        return reads.AnswerAsync(call, CatalogTopic.Nodes, catalog =>
            json => filter.List(json, catalog.Nodes.Where(node => call.Selects(node.Record)), json => json.Node)
        );
    }

    /// <summary>Names of the services with the tags of all instances.</summary>
    private Task ServicesAsync(ConsulCall call) => reads.AnswerAsync(call, CatalogTopic.Services, catalog => json =>
            {
                var services = catalog.Services;
                if (call.Has("node-meta"))
                {
                    var nodes = catalog
                        .Nodes.Where(node => call.Selects(node.Record))
                        .Select(node => node.Record.Name)
                        .ToHashSet(StringComparer.OrdinalIgnoreCase);
                    services = services.Where(service => nodes.Contains(service.Record.Node));
                }

                json.WriteStartObject();
                foreach (
                    var same in services
                        .GroupBy(service => service.Record.Name)
                        .OrderBy(same => same.Key, StringComparer.Ordinal)
                )
                {
                    json.Texts(same.Key, same.SelectMany(service => service.Record.Tags).Distinct());
                }

                json.WriteEndObject();
            });

    private Task InstancesAsync(ConsulCall call)
    {
        var service = call.Named("Missing service name");
        var filter = Filter.Of(call, Filter.Instance);
        return reads.AnswerAsync(call, CatalogTopic.Instances(service), catalog => json =>
            {
                var found =
                    from instance in catalog.Instances(service)
                    let node = catalog.Node(instance.Record.Node)
                    where call.Selects(instance.Record) && call.Selects(node.Record)
                    select (Node: node, Service: instance);
                filter.List(json, found, json => row => json.Instance(row.Node, row.Service));
            });
    }

    private Task NodeAsync(ConsulCall call)
    {
        var name = call.Named("Missing node name");
        var filter = Filter.Of(call, Filter.Service);
        return reads.AnswerAsync(call, CatalogTopic.Node(name), catalog => json =>
            {
                if (catalog.Node(name) is not { } node)
                {
                    json.WriteNullValue();
                    return;
                }

                json.WriteStartObject();
                json.WritePropertyName("Node");
                json.Node(node);
                json.WritePropertyName("Services");
                filter.Map(json, catalog.ServicesOf(name), service => service.Record.Id, json => json.Service);
                json.WriteEndObject();
            });
    }

    private Task NodeServicesAsync(ConsulCall call)
    {
        var name = call.Named("Missing node name");
        var filter = Filter.Of(call, Filter.Service);
        return reads.AnswerAsync(call, CatalogTopic.Node(name), catalog => json =>
            {
                json.WriteStartObject();
                if (catalog.Node(name) is { } node)
                {
                    json.WritePropertyName("Node");
                    json.Node(node);
                    json.WritePropertyName("Services");
                    if (catalog.ServicesOf(name).ToList() is { Count: > 0 } services)
                    {
                        filter.List(json, services, json => json.Service);
                    }
                    else
                    {
                        json.WriteNullValue();
                    }
                }
                else
                {
                    json.WriteNull("Node");
                    json.WriteNull("Services");
                }

                json.WriteEndObject();
            });
    }

    private static void DemandThisDatacenter(JsonElement body)
    {
        if (body.Text("Datacenter") is not ("" or ConsulCatalog.Datacenter))
        {
            throw ConsulException.Fault("No path to datacenter");
        }
    }
}
