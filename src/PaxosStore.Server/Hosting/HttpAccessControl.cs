using Grpc.AspNetCore.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Hosting;

/// <summary>
/// Enforces the access rules of the HTTP ports: the endpoints served on metrics ports, etcd's <c>--host-whitelist</c>,
/// the <see cref="BrowserPolicy"/>, and the exceptions from it that <c>--cors</c> makes.
/// </summary>
internal sealed class HttpAccessControl(ServerOptions options)
{
    private const string All = "*";
    private static readonly string[] MetricsPages = ["/metrics", "/health", "/livez", "/readyz", "/version"];

    private readonly string[] _origins = options.Get<string[]>("cors");
    private readonly string[] _whitelist = options.Get<string[]>("host-whitelist");
    private readonly HashSet<int> _etcdPorts =
    [
        .. options.Member.ListenClientUrls.Concat(options.Get(OptionKeys.TakeOverUrls)).Select(url => url.Port),
    ];
    private readonly HashSet<int> _metricsPorts =
    [
        .. options.Get(OptionKeys.ListenMetricsUrls).Select(url => url.Port),
    ];

    internal static void Use(WebApplication app, ServerOptions options)
    {
        var control = new HttpAccessControl(options);
        app.Use(control.CheckPortAndHostAsync);
        app.UseBrowserPolicy(KnownHosts(options), http => control.FindAllowedOrigin(http) is not null);
        app.Use(control.AnswerCorsAsync);
    }

    /// <summary>Returns the host names under which browsers may reach this member.</summary>
    internal static string[] KnownHosts(ServerOptions options) =>
        [.. options.Member.AdvertiseClientUrls.Select(url => url.IdnHost), .. options.Get<string[]>("host-whitelist")];

    // Recognize gRPC by the endpoint, because a malicious web page could send gRPC's content type to any URL.
    private static bool IsGrpc(HttpContext http) =>
        http.GetEndpoint()?.Metadata.GetMetadata<GrpcMethodMetadata>() is not null;

    private static bool IsMetricsPage(PathString path) => MetricsPages.Any(page => path.StartsWithSegments(page));

    private static string HostRejectedMessage(string host) =>
        $"Host \"{host}\" is not in --host-whitelist. The request was rejected to prevent DNS rebinding "
        + "(CVE-2018-5702). Add the host name if it belongs to this member, or use https.";

    private Task CheckPortAndHostAsync(HttpContext http, RequestDelegate next)
    {
        var request = http.Request;
        if (_metricsPorts.Contains(http.Connection.LocalPort) && !IsMetricsPage(request.Path))
        {
            http.Response.StatusCode = StatusCodes.Status404NotFound;
            return Task.CompletedTask;
        }

        // A Consul client chooses a check's request and reads its reply, so a check must not reach the other APIs.
        if (request.Headers.ContainsKey(BrowserPolicy.ProbeHeader) && request.Method is not ("GET" or "HEAD"))
        {
            const string Text = "A health check may only send GET to a member.";
            return RefusalFormat.RefuseAsync(http, StatusCodes.Status403Forbidden, Text);
        }

        if (request.IsHttps || _whitelist.Contains(All) || IsGrpc(http) || _whitelist.Contains(request.Host.Host))
        {
            return next(http);
        }

        var message = HostRejectedMessage(request.Host.Host);
        return RefusalFormat.RefuseAsync(http, StatusCodes.Status421MisdirectedRequest, message);
    }

    private Task AnswerCorsAsync(HttpContext http, RequestDelegate next)
    {
        if (IsGrpc(http) || !_etcdPorts.Contains(http.Connection.LocalPort))
        {
            return next(http);
        }

        if (FindAllowedOrigin(http) is { } origin)
        {
            var headers = http.Response.Headers;
            headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
            headers.AccessControlAllowOrigin = origin;
            headers.AccessControlAllowHeaders =
                "accept, content-type, authorization, if-match, if-none-match, last-event-id";
            headers.AccessControlExposeHeaders = "etag, paxosstore-revision, paxosstore-ttl";
        }

        // etcd answers every OPTIONS request with an empty 200.
        return HttpMethods.IsOptions(http.Request.Method) ? Task.CompletedTask : next(http);
    }

    private string? FindAllowedOrigin(HttpContext http) =>
        _etcdPorts.Contains(http.Connection.LocalPort)
            ? _origins.FirstOrDefault(allowed => allowed == All || http.Request.Headers.Origin == allowed)
            : null;
}
