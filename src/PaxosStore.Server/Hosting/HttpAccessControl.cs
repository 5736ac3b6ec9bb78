using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Hosting;

/// <summary>
/// Enforces etcd's HTTP access rules: allowed Host headers, CORS origins, and the endpoints served on metrics ports.
/// </summary>
internal static class HttpAccessControl
{
    private const string All = "*";
    private static readonly string[] MetricsPages = ["/metrics", "/health", "/livez", "/readyz", "/version"];

    internal static void Use(WebApplication app, ServerOptions options)
    {
        var origins = options.Get(OptionTable.Cors);
        var hosts = options.Get(OptionTable.HostWhitelist);
        var metricsPorts = options.Get(OptionTable.ListenMetricsUrls).Select(url => url.Port).ToHashSet();
        app.Use((context, next) => HandleAsync(context, next, origins, hosts, metricsPorts));
    }

    private static Task HandleAsync(
        HttpContext context,
        RequestDelegate next,
        string[] origins,
        string[] hosts,
        HashSet<int> metricsPorts
    )
    {
        var request = context.Request;
        if (
            metricsPorts.Contains(context.Connection.LocalPort)
            && !MetricsPages.Any(page => request.Path.StartsWithSegments(page))
        )
        {
            context.Response.StatusCode = StatusCodes.Status404NotFound;
            return Task.CompletedTask;
        }

        if (IsGrpc(request))
        {
            return next(context);
        }

        if (!request.IsHttps && !hosts.Contains(All) && !hosts.Contains(request.Host.Host))
        {
            context.Response.StatusCode = StatusCodes.Status421MisdirectedRequest;
            return context.Response.WriteAsync(HostRejectedMessage(request.Host.Host));
        }

        AllowOrigin(context, origins);
        if (!HttpMethods.IsOptions(request.Method))
        {
            return next(context);
        }

        context.Response.StatusCode = StatusCodes.Status200OK;
        return Task.CompletedTask;
    }

    private static string HostRejectedMessage(string host) =>
        $"Host \"{host}\" is not in --host-whitelist. The request was rejected to prevent DNS rebinding "
        + "(CVE-2018-5702). Add the host name if it belongs to this node, or use https.\n";

    private static bool IsGrpc(HttpRequest request) =>
        request.ContentType?.StartsWith("application/grpc", StringComparison.OrdinalIgnoreCase) == true;

    private static void AllowOrigin(HttpContext context, string[] origins)
    {
        var origin = origins.Contains(All)
            ? All
            : origins.FirstOrDefault(allowed => context.Request.Headers.Origin == allowed);
        if (origin is null)
        {
            return;
        }

        var headers = context.Response.Headers;
        headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
        headers.AccessControlAllowOrigin = origin;
        headers.AccessControlAllowHeaders = "accept, content-type, authorization";
    }
}
