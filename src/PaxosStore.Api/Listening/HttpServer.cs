using Grpc.AspNetCore.Server;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace PaxosStore.Api;

/// <summary>
/// Sets up the web server of a member and of an agent, so that both take the requests that Go's server takes. Kestrel
/// has no settings for a single port, so these apply to all APIs.
/// </summary>
internal static class HttpServer
{
    /// <summary>The limit of a request line. Consul's keys and filters are part of it.</summary>
    public const int MaxRequestLineBytes = 64 << 10;

    /// <summary>Registers the web server. Add its ports afterwards.</summary>
    public static void AddHttpServer(this WebApplicationBuilder builder)
    {
        builder.WebHost.UseKestrelCore().ConfigureKestrel(Configure);
        builder.Services.AddSingleton<IStartupFilter, TargetFilter>();
        builder.Services.Replace(ServiceDescriptor.Singleton<IMemoryPoolFactory<byte>, BlockPool>());
    }

    /// <summary>Makes the ports of a member charge their connections, and close them after a restore.</summary>
    public static void TrackConnections(this KestrelServerOptions kestrel) =>
        kestrel.ConfigureEndpointDefaults(port => port.TrackConnections(() => port.Protocols == HttpProtocols.Http2));

    /// <summary>Does the same for one port, or for the <see cref="LocalConnections"/>.</summary>
    public static void TrackConnections(this IConnectionBuilder port, Func<bool> isHttp2)
    {
        // Resolve these services for each connection, not here. They depend on the store, and resolving it while the
        // web server is configured would start the member too early.
        var services = port.ApplicationServices;
        port.Use(next =>
            async connection =>
            {
                using var place = connection.Features.Get<ConnectionTable.Place>();
                connection.RemoteEndPoint = DualStack.Unmap(connection.RemoteEndPoint);
                connection.LocalEndPoint = DualStack.Unmap(connection.LocalEndPoint);
                connection.Features.Set(services.GetRequiredService<StartupGate>());
                connection.Features.Set(services.GetRequiredService<OutageMonitor>());
                var now = services.GetRequiredService<TimeProvider>().GetTimestamp();
                connection.Features.Set(new ConnectionStart(now));
                await next(connection);
            }
        );
        port.Use(next => connection => services.GetRequiredService<RestoreMonitor>().ServeAsync(connection, next));
        port.Use(next =>
            connection => services.GetRequiredService<ClientAccounts>().ServeAsync(connection, next, isHttp2())
        );
    }

    /// <summary>
    /// Returns whether the deadline of a gRPC call has passed. The gRPC library then completes the response beside the
    /// handler, without cancelling <see cref="HttpContext.RequestAborted"/>, and even a flush throws.
    /// </summary>
    public static bool IsPastDeadline(this HttpContext http) =>
        http.Features.Get<IServerCallContextFeature>()?.ServerCallContext.Deadline <= DateTime.UtcNow;

    private static void Configure(KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;

        // By default, Kestrel keeps the header strings of a connection's last request for reuse. Idle connections could
        // then hold large headers that no memory limit counts.
        kestrel.DisableStringReuse = true;

        // Response headers are few and short, so HPACK compression costs more than it saves.
        kestrel.AllowResponseHeaderCompression = false;

        // Clients send schemes and hosts that do not match the connection. Go's server accepts them, whereas Kestrel
        // would refuse the request by default.
        kestrel.AllowAlternateSchemes = true;
        kestrel.AllowHostHeaderOverride = true;
        kestrel.RequestHeaderEncodingSelector = AuthorityEncoding.Select;

        // Responses may last for days. Slow readers cause backpressure and are not disconnected.
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromMinutes(10);
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.MinRequestBodyDataRate = null;
        kestrel.Limits.MaxRequestLineSize = MaxRequestLineBytes;
        kestrel.Limits.MaxRequestHeadersTotalSize = ConnectionAccount.MaxHeaderBytes;
        kestrel.Limits.Http2.MaxRequestHeaderFieldSize = ConnectionAccount.MaxHeaderBytes;

        // Each API enforces max-request-bytes itself, with the error that its clients expect. That option can exceed
        // Kestrel's default limit of 30 MB, so raise the limit, or Kestrel would refuse valid requests.
        kestrel.Limits.MaxRequestBodySize = Kv.CommandCodec.MaxCommandBytes;
    }

    /// <summary>
    /// Reports each HTTP/1 request to its transport. Handles the request targets that are no path, so that no API or
    /// proxy has to.
    /// </summary>
    private sealed class TargetFilter : IStartupFilter
    {
        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app => next(app.Use(FilterAsync));

        private static Task FilterAsync(HttpContext http, RequestDelegate next)
        {
            var request = http.Features.GetRequiredFeature<IHttpRequestFeature>();
            if (!HttpProtocol.IsHttp2(request.Protocol))
            {
                http.Features.Get<RepairedTransport>()?.OnRequest(http);
            }

            if (request.RawTarget.StartsWith('/'))
            {
                return next(http);
            }

            // Load balancers send OPTIONS * as a health check.
            if (request.RawTarget == "*")
            {
                return Task.CompletedTask;
            }

            // A client that takes the server for a proxy sends the whole URL.
            if (request.RawTarget.Split("://", 2) is [_, var rest])
            {
                var target = rest.IndexOfAny(['/', '?']) is >= 0 and var start ? rest[start..] : "";
                request.RawTarget = target.StartsWith('/') ? target : "/" + target;
            }

            return next(http);
        }
    }
}
