using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using PaxosStore.Dashboard;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Hosting;

/// <summary>Serves the dashboard on the client ports, and leads browsers there from / and the Consul ports.</summary>
internal static class DashboardHosting
{
    /// <summary>Maps the dashboard if it is on. It must precede the Consul API, which takes all of its ports.</summary>
    internal static void Map(WebApplication app, ServerOptions options)
    {
        if (options.DashboardUrl is not { } url)
        {
            app.Map(DashboardEndpoints.BasePath + "/{**path}", WriteDisabledAsync);
            return;
        }

        var consulPorts = options.Apis.ConsulUrls.Select(consul => consul.Port).ToHashSet();
        if (consulPorts.Count > 0)
        {
            app.MapWhen(
                http => consulPorts.Contains(http.Connection.LocalPort) && IsConsulUi(http.Request.Path),
                branch => branch.Run(http => RedirectAsync(http, url))
            );
        }

        app.MapWhen(
            http => IsBrowserAtRoot(http.Request),
            branch => branch.Run(Results.Redirect(DashboardEndpoints.BasePath + "/").ExecuteAsync)
        );

        app.MapDashboard(new DashboardOptions(HttpAccessControl.KnownHosts(options)));
    }

    /// <summary>Returns the address at which a browser on this machine finds the dashboard, or null.</summary>
    internal static string? LocalAddress(ServerOptions options) =>
        options.DashboardUrl is { } url ? Address(url, OptionValue.IsWildcard(url) ? "127.0.0.1" : url.Host) : null;

    // Only browsers are redirected from / to the dashboard. Other clients get the same reply as from etcd.
    private static bool IsBrowserAtRoot(HttpRequest request) =>
        request.Path == "/"
        && HttpMethods.IsGet(request.Method)
        && request.Headers.Accept.ToString().Contains("text/html", StringComparison.OrdinalIgnoreCase);

    private static Task WriteDisabledAsync(HttpContext http) =>
        Results
            .Text("The dashboard is off. Start the member with --ui.\n", statusCode: StatusCodes.Status404NotFound)
            .ExecuteAsync(http);

    private static bool IsConsulUi(PathString path) => path == "/" || path.StartsWithSegments("/ui");

    private static Task RedirectAsync(HttpContext http, Uri url)
    {
        // Keep the browser's name for this machine if the client port listens on the address that it has reached.
        var isSameHost =
            OptionValue.IsWildcard(url) || DualStack.GetListenAddress(url).Equals(http.Connection.LocalIpAddress);
        http.Response.Redirect(
            Address(url, isSameHost && http.Request.Host.HasValue ? http.Request.Host.Host : url.Host)
        );
        return Task.CompletedTask;
    }

    private static string Address(Uri url, string host) =>
        $"{url.Scheme}://{host}:{url.Port}{DashboardEndpoints.BasePath}/";
}
