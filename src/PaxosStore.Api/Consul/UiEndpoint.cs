using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/internal/ui/</c>: summaries that dashboards read.</summary>
internal sealed class UiEndpoint(ConsulReads reads) : IConsulEndpoint
{
    public IEnumerable<ConsulRoute> Routes =>
        [
            new("GET", "/v1/internal/ui/services", ServicesAsync),
            new("GET", "/v1/internal/ui/nodes", NodesAsync),
            new("GET", "/v1/internal/ui/node/", NodeAsync),
        ];

    private Task ServicesAsync(ConsulCall call) => reads.AnswerAsync(call, CatalogTopic.Checks, catalog => json =>
            {
                var checks = catalog
                    .Checks.Select(check => check.Record)
                    .ToLookup(check => check.Node, StringComparer.OrdinalIgnoreCase);
                var services = catalog
                    .Services.Select(service => service.Record)
                    .Where(service => catalog.Shows(AclResource.Node, service.Node));
                json.List(
                    services.GroupBy(service => service.Name).OrderBy(same => same.Key, StringComparer.Ordinal),
                    same =>
                    {
                        var found = same.SelectMany(service =>
                                checks[service.Node]
                                    .Where(check =>
                                        check.ServiceId.Length == 0 || ConsulCatalog.IsSame(check.ServiceId, service.Id)
                                    )
                            )
                            .Distinct()
                            .ToList();
                        json.WriteStartObject();
                        json.WriteString("Name", same.Key);
                        json.Texts("Tags", same.SelectMany(service => service.Tags).Distinct());
                        json.Texts("Nodes", same.Select(service => service.Node).Distinct());
                        json.WriteNumber("InstanceCount", same.Count());
                        json.WriteNumber("ChecksPassing", found.Count(check => check.Status == CheckStatus.Passing));
                        json.WriteNumber("ChecksWarning", found.Count(check => check.Status == CheckStatus.Warning));
                        json.WriteNumber("ChecksCritical", found.Count(check => check.Status == CheckStatus.Critical));
                        json.WriteNull("ExternalSources");
                        json.WriteEndObject();
                    }
                );
            });

    private Task NodesAsync(ConsulCall call) =>
        reads.AnswerAsync(call, CatalogTopic.Checks, catalog =>
            json => json.List(catalog.Nodes, node => Write(json, catalog, node))
        );

    private Task NodeAsync(ConsulCall call)
    {
        var name = call.Named("Missing node name");
        return reads.AnswerAsync(call, CatalogTopic.Checks, catalog =>
        {
            var node = catalog.Node(name) ?? throw new ConsulException(StatusCodes.Status404NotFound, "");
            return json => Write(json, catalog, node);
        });
    }

    private static void Write(Utf8JsonWriter json, ConsulCatalog catalog, Recorded<CatalogNode> node)
    {
        json.WriteStartObject();
        json.WriteString("ID", node.Record.Id);
        json.WriteString("Node", node.Record.Name);
        json.WriteString("Address", node.Record.Address);
        json.WriteStartObject("Meta");
        foreach (var (key, value) in node.Record.Meta)
        {
            json.WriteString(key, value);
        }

        json.WriteEndObject();
        json.WritePropertyName("Services");
        json.List(catalog.ServicesOf(node.Record.Name), json.Service);
        json.WritePropertyName("Checks");
        json.List(catalog.ChecksOf(node), check => json.Check(check, catalog.TagsOf(check.Record)));
        json.WriteEndObject();
    }
}
