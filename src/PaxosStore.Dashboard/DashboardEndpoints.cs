using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Dashboard.Cluster;
using PaxosStore.Dashboard.Hosting;
using PaxosStore.Kv;

namespace PaxosStore.Dashboard;

/// <summary>Adds the dashboard to an application that serves the etcd API.</summary>
public static class DashboardEndpoints
{
    /// <summary>The path under which the dashboard is served.</summary>
    public const string BasePath = "/ui";

    /// <summary>Maps the dashboard. Blazor is loaded at the first request, so an unopened dashboard is cheap.</summary>
    public static void MapDashboard(this IEndpointRouteBuilder endpoints, DashboardOptions options)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(options);
        var server = endpoints.ServiceProvider;
        var recorder = new ClusterRecorder(
            server.GetRequiredService<IKvStore>(),
            server.GetRequiredService<IStatusSource>(),
            server.GetRequiredService<TimeProvider>()
        );
        server.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(recorder.Dispose);

        var app = new Lazy<RequestDelegate>(() => DashboardApp.Build(server, recorder));
        endpoints.Map(BasePath + "/{**path}", http =>
        {
            SitePolicy.SetHeaders(http.Response);
            return SitePolicy.FindViolation(http.Request, options.Hosts) is { } violation
                ? PlainText.WriteAsync(http, StatusCodes.Status403Forbidden, violation)
                : app.Value(http);
        });
    }
}
