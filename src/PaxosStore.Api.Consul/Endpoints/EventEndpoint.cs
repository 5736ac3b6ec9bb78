using PaxosStore.Api.Consul.Calls;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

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

        string GetPattern(string parameter)
        {
            using var validated = Compile(call.Parameter(parameter), call.Account, $"Invalid {parameter} filter");
            return call.Parameter(parameter);
        }
    }

    /// <summary>Lists the events whose filters match the client's node and its services.</summary>
    private BlockingResult List(ConsulCall call, ConsulCatalog catalog)
    {
        var name = call.Parameter("name");
        var node = nodes.Find(catalog, call).Name;
        var incarnation = store.View.Cluster.Incarnation;
        var verdicts = new Dictionary<(string, string, string), bool>();

        // Decode the node's services at most once, however many filters there are, and keep only what filters match.
        var services = new Lazy<ILookup<string, string?>>(() => ListTags(catalog.Records, node));
        var events = catalog
            .Records.Events.Select(fired => new UserEvent(fired.Record, incarnation, fired.CreateRevision)
            {
                LTime = fired.CreateRevision,
            })
            .Where(fired => (name.Length == 0 || fired.Name == name) && catalog.CanRead(AclResource.Event, fired.Name))
            .Where(IsTargeted)
            .ToArray();
        var index = events.LastOrDefault()?.LTime ?? 0;
        return new BlockingResult(index, CatalogTopic.Events.Range, () => call.WriteJsonAsync(events))
        {
            IndexIsId = true,
        };

        // Caches the result for each set of filters, because compiling their patterns is slow and events often share
        // them.
        bool IsTargeted(UserEvent fired)
        {
            var filters = (fired.NodeFilter, fired.ServiceFilter, fired.TagFilter);
            if (!verdicts.TryGetValue(filters, out var verdict))
            {
                verdicts[filters] = verdict = Targets(fired, node, services, call.Account);
            }

            return verdict;
        }
    }

    /// <summary>Returns the distinct tags of each service name, and null, so that no name is missing.</summary>
    private static ILookup<string, string?> ListTags(CatalogView records, string node)
    {
        var pairs = new HashSet<(string Name, string? Tag)>();
        foreach (var service in records.ScanServices(node).Select(service => service.Record))
        {
            foreach (var tag in service.Tags.Prepend<string?>(null).Where(tag => pairs.Add((service.Name, tag))))
            {
                records.Keep(tag ?? service.Name);
            }
        }

        return pairs.ToLookup(pair => pair.Name, pair => pair.Tag);
    }

    private static bool Targets(
        UserEvent fired,
        string node,
        Lazy<ILookup<string, string?>> services,
        RequestAccount account
    )
    {
        using var nodeFilter = Compile(fired.NodeFilter, account);
        using var serviceFilter = Compile(fired.ServiceFilter, account);
        using var tagFilter = Compile(fired.TagFilter, account);
        return nodeFilter?.IsMatch(node) != false && (serviceFilter is null || services.Value.Any(IsTargeted));

        bool IsTargeted(IGrouping<string, string?> tags) =>
            serviceFilter.IsMatch(tags.Key) && (tagFilter is null || tags.OfType<string>().Any(tagFilter.IsMatch));
    }

    private static GoPattern? Compile(string pattern, RequestAccount account, string errorPrefix = "Invalid filter") =>
        pattern.Length == 0 ? null : new(pattern, errorPrefix, account);
}
