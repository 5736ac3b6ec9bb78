using System.Text.Json;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/health/</c>: services with the status of their checks.</summary>
internal sealed class HealthEndpoint(ConsulReads reads) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/health/service/", ServiceAsync),
            new("GET", "/v1/health/checks/", ChecksAsync),
            new("GET", "/v1/health/node/", NodeAsync),
            new("GET", "/v1/health/state/", StateAsync),
        ];

    private Task ServiceAsync(ConsulCall call)
    {
        var service = call.Named("Missing service name");
        var filter = Filter.Of(call, Filter.HealthyService);
        var passing = call.First("passing") is "" || call.Flag("passing", "Invalid value for ?passing") == true;
        return reads.AnswerAsync(call, CatalogTopic.Health(service), catalog => json =>
            {
                var found = Instances(call, catalog, service)
                    .Where(instance =>
                        !passing || instance.Checks.All(check => check.Record.Status == CheckStatus.Passing)
                    );
                filter.List(json, found, json => instance => Write(json, instance));
            });
    }

    private Task ChecksAsync(ConsulCall call)
    {
        var service = call.Named("Missing service name");
        return AnswerAsync(call, CatalogTopic.Health(service), catalog =>
            catalog
                .Instances(service)
                .Where(instance => call.Selects(catalog.Node(instance.Record.Node)!.Record))
                .SelectMany(instance => catalog.ChecksOf(instance.Record))
                .OrderBy(check => check.Record.Node.ToLowerInvariant(), StringComparer.Ordinal)
                .ThenBy(check => check.Record.Id.ToLowerInvariant(), StringComparer.Ordinal)
        );
    }

    private Task NodeAsync(ConsulCall call)
    {
        var name = call.Named("Missing node name");
        return AnswerAsync(call, CatalogTopic.Checks, catalog =>
            catalog.Node(name) is { } node ? catalog.ChecksOf(node) : []
        );
    }

    private Task StateAsync(ConsulCall call)
    {
        var state = call.Named("Missing check state");
        var status = CatalogJson.Status(state);
        return AnswerAsync(call, CatalogTopic.Checks, catalog =>
            catalog
                .Nodes.Where(node => call.Selects(node.Record))
                .SelectMany(catalog.ChecksOf)
                .Where(check => state == "any" || check.Record.Status == status)
        );
    }

    private Task AnswerAsync(
        ConsulCall call,
        CatalogTopic topic,
        Func<ConsulCatalog, IEnumerable<Recorded<CatalogCheck>>> find
    )
    {
        var filter = Filter.Of(call, Filter.Check);
        return reads.AnswerAsync(call, topic, catalog =>
            json => filter.List(json, find(catalog), json => check => json.Check(check, catalog.TagsOf(check.Record)))
        );
    }

    /// <summary>The instances of a service, each with the checks of its node and its own.</summary>
    private static IEnumerable<Instance> Instances(ConsulCall call, ConsulCatalog catalog, string service)
    {
        foreach (
            var same in catalog
                .Instances(service)
                .GroupBy(instance => instance.Record.Node, StringComparer.OrdinalIgnoreCase)
        )
        {
            var node = catalog.Node(same.Key)!;
            if (!call.Selects(node.Record))
            {
                continue;
            }

            var checks = catalog.OwnChecksOf(node).ToList();
            foreach (var instance in same.Where(instance => call.Selects(instance.Record)))
            {
                yield return new Instance(node, instance, [.. checks, .. catalog.ChecksOf(instance.Record)]);
            }
        }
    }

    private static void Write(Utf8JsonWriter json, Instance instance)
    {
        json.WriteStartObject();
        json.WritePropertyName("Node");
        json.Node(instance.Node);
        json.WritePropertyName("Service");
        json.Service(instance.Service);
        json.WritePropertyName("Checks");
        json.List(instance.Checks, check =>
            json.Check(check, check.Record.ServiceId.Length > 0 ? instance.Service.Record.Tags : [])
        );
        json.WriteEndObject();
    }

    private sealed record Instance(
        Recorded<CatalogNode> Node,
        Recorded<CatalogService> Service,
        Recorded<CatalogCheck>[] Checks
    );
}
