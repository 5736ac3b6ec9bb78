using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Consul.Calls;

/// <summary>A group of related routes.</summary>
internal interface IConsulEndpoint
{
    IEnumerable<ConsulRoute> Routes { get; }
}

/// <summary>Maps a method and a path to a handler. A path that ends in a slash matches as a prefix.</summary>
internal sealed record ConsulRoute(string Method, string Path, Func<ConsulCall, Task> Handler)
{
    /// <summary>
    /// Whether the route also accepts GET, which python-consul 0.7 sends. Browsers and health checks are
    /// excluded, because any web page and any client can make them send a GET.
    /// </summary>
    public bool AllowsGet { get; init; }

    internal static IEnumerable<ConsulRoute> ForAllMethods(string path, Func<ConsulCall, Task> handler)
    {
        string[] methods = ["GET", "POST", "PUT", "DELETE"];
        return methods.Select(method => new ConsulRoute(method, path, handler));
    }

    internal bool Accepts(ConsulCall call) =>
        call.Method == Method
        || (AllowsGet && call.Method == HttpMethods.Get && !call.IsFromBrowser && !call.IsFromProbe);
}
