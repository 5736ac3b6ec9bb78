namespace PaxosStore.Api.Consul.Calls;

/// <summary>The routes of some endpoints. The first route for a path and a method wins.</summary>
internal sealed class RouteTable(IEnumerable<IConsulEndpoint> endpoints)
{
    private readonly ILookup<string, ConsulRoute> _routes = endpoints
        .SelectMany(endpoint => endpoint.Routes)
        .DistinctBy(route => (route.Path, route.Method))
        .ToLookup(route => route.Path);

    /// <summary>Finds the routes of the exact path, or else those of its longest prefix, or else null.</summary>
    internal IEnumerable<ConsulRoute>? Find(string path)
    {
        while (path.Length > 1)
        {
            if (_routes.Contains(path))
            {
                return _routes[path];
            }

            path = path[..(path.LastIndexOf('/', path.Length - 2) + 1)];
        }

        return null;
    }
}
