using System.Text.Json;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary><c>/v1/event/</c>: clients send short messages to all clients that wait for them.</summary>
internal sealed class EventEndpoint(ConsulReads reads, ClientNodes nodes) : IConsulEndpoint
{
    private const int MaxPayloadBytes = 512;

    public IEnumerable<ConsulRoute> Routes =>
        [new("PUT", "/v1/event/fire/", FireAsync), new("GET", "/v1/event/list", ListAsync)];

    private async Task FireAsync(ConsulCall call)
    {
        var name = call.Named("Missing name");
        var node = call.First("node") ?? "";
        var service = call.First("service") ?? "";
        var tag = call.First("tag") ?? "";
        if (tag.Length > 0 && service.Length == 0)
        {
            throw ConsulException.Fault("Cannot provide tag filter without service filter");
        }

        GoText.Pattern(node, "Invalid node filter");
        GoText.Pattern(service, "Invalid service filter");
        GoText.Pattern(tag, "Invalid tag filter");
        var fired = new CatalogEvent(name, await call.BodyAsync(MaxPayloadBytes), node, service, tag);
        var result = await reads.For(call).ExecuteAsync(new FireEventCommand(fired), call.Gone);
        await call.JsonAsync(json => Write(json, fired, result.Revision, time: 0));
    }

    /// <summary>The events whose filters match the client's node and its services.</summary>
    private Task ListAsync(ConsulCall call) => reads.AnswerAsync(call, seen =>
        {
            var catalog = reads.Catalog(seen);
            var node = nodes.Find(catalog, call);
            var name = call.First("name") ?? "";
            var services = new CatalogView(seen.View).ServicesOf(node.Name).Select(service => service.Record).ToList();
            var events = new CatalogView(seen.View)
                .Events.Where(told => catalog.Shows(AclResource.Event, told.Record.Name))
                .Where(told => (name.Length == 0 || told.Record.Name == name) && Concerns(told.Record, node, services))
                .ToList();
            return new ConsulAnswer(events.Count > 0 ? events[^1].CreateRevision : 0, CatalogTopic.Events.Range, () =>
                call.JsonAsync(json =>
                    json.List(events, told => Write(json, told.Record, told.CreateRevision, told.CreateRevision))
                )
            );
        });

    private static bool Concerns(CatalogEvent told, CatalogNode node, List<CatalogService> services)
    {
        if (!Matches(told.NodeFilter, node.Name))
        {
            return false;
        }

        return told.ServiceFilter.Length == 0
            || services.Exists(service =>
                Matches(told.ServiceFilter, service.Name)
                && (told.TagFilter.Length == 0 || service.Tags.Any(tag => Matches(told.TagFilter, tag)))
            );
    }

    private static bool Matches(string pattern, string text) =>
        pattern.Length == 0 || GoText.Pattern(pattern, "Invalid filter").IsMatch(text);

    private static void Write(Utf8JsonWriter json, CatalogEvent told, long revision, long time)
    {
        json.WriteStartObject();
        json.WriteString("ID", ConsulJson.EventId(revision));
        json.WriteString("Name", told.Name);
        if (told.Payload.IsEmpty)
        {
            json.WriteNull("Payload");
        }
        else
        {
            json.WriteBase64String("Payload", told.Payload.Span);
        }

        json.WriteString("NodeFilter", told.NodeFilter);
        json.WriteString("ServiceFilter", told.ServiceFilter);
        json.WriteString("TagFilter", told.TagFilter);
        json.WriteNumber("Version", 1);
        json.WriteNumber("LTime", time);
        json.WriteEndObject();
    }
}
