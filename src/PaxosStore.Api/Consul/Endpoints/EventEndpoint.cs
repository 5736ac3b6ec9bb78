using PaxosStore.Api.Consul.Http;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul.Endpoints;

/// <summary><c>/v1/event/</c>: short messages that a client broadcasts to others.</summary>
internal sealed class EventEndpoint(ConsulStore store, ClientNodes nodes) : IConsulEndpoint
{
    private const int MaxPayloadBytes = 512;

    public IEnumerable<ConsulRoute> Routes =>
        [
            new("PUT", "/v1/event/fire/", FireAsync),
            new("GET", "/v1/event/list", call => store.QueryAsync(call, state => List(call, store.OpenCatalog(state)))),
        ];

    private async Task FireAsync(ConsulCall call)
    {
        var name = call.RequireArgument("Missing name");
        if (call.Parameter("tag").Length > 0 && call.Parameter("service").Length == 0)
        {
            throw ConsulException.ServerError("Cannot provide tag filter without service filter");
        }

        var fired = new CatalogEvent(
            name,
            NodeFilter: GetPattern("node"),
            ServiceFilter: GetPattern("service"),
            TagFilter: GetPattern("tag"),
            Payload: await call.ReadBodyAsync(MaxPayloadBytes)
        );
        var result = await store.ExecuteAsync(call, new FireEventCommand(fired));
        await call.WriteJsonAsync(new UserEvent(fired, store.View.Cluster.Incarnation, result.Revision));

        string GetPattern(string parameter) =>
            GoSyntax.ParseRegex(call.Parameter(parameter), $"Invalid {parameter} filter").ToString();
    }

    /// <summary>Lists the events whose filters match the client's node and its services.</summary>
    private BlockingResult List(ConsulCall call, ConsulCatalog catalog)
    {
        var name = call.Parameter("name");
        var node = nodes.Find(catalog, call).Name;
        var services = catalog.Records.ServicesOf(node).Select(service => service.Record).ToList();
        var incarnation = store.View.Cluster.Incarnation;
        var events = catalog
            .Records.Events.Select(fired => new UserEvent(fired.Record, incarnation, fired.CreateRevision)
            {
                LTime = fired.CreateRevision,
            })
            .Where(fired => (name.Length == 0 || fired.Name == name) && catalog.CanRead(AclResource.Event, fired.Name))
            .Where(fired => Compile(fired.NodeFilter)(node))
            .Where(fired => fired.ServiceFilter.Length == 0 || TargetsAny(fired, services))
            .ToArray();
        var index = events.LastOrDefault()?.LTime ?? 0;
        return new BlockingResult(index, CatalogTopic.Events.Range, () => call.WriteJsonAsync(events));
    }

    private static bool TargetsAny(UserEvent fired, List<CatalogService> services)
    {
        var matchesName = Compile(fired.ServiceFilter);
        var matchesTag = Compile(fired.TagFilter);
        return services.Exists(service =>
            matchesName(service.Name) && (fired.TagFilter.Length == 0 || service.Tags.Any(matchesTag))
        );
    }

    private static Func<string, bool> Compile(string pattern) =>
        pattern.Length == 0 ? _ => true : GoSyntax.ParseRegex(pattern, "Invalid filter").IsMatch;
}
