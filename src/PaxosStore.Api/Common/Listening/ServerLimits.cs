using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Common;

/// <summary>Configures Kestrel's limits, which apply to all ports and all APIs.</summary>
internal static class ServerLimits
{
    /// <summary>The longest request line. Consul's keys and filters are part of it.</summary>
    internal const int MaxRequestLineBytes = 64 << 10;

    /// <summary>Allows responses to last for days. Slow readers cause backpressure and are not disconnected.</summary>
    public static void SetServerLimits(this KestrelServerOptions kestrel)
    {
        kestrel.AddServerHeader = false;

        // An idle connection would keep the headers of its last requests, which no request is charged for.
        kestrel.DisableStringReuse = true;

        // Response headers are few and short, so HPACK compression costs more than it saves.
        kestrel.AllowResponseHeaderCompression = false;
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromMinutes(10);
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.MinRequestBodyDataRate = null;
        kestrel.Limits.MaxRequestLineSize = MaxRequestLineBytes;

        // Each API enforces the request limit with its own error. Kestrel's default lies below the highest limit.
        kestrel.Limits.MaxRequestBodySize = Kv.CommandCodec.MaxCommandBytes;

        // These services need the store, which must not be created while the web server is configured.
        kestrel.ConfigureEndpointDefaults(port =>
        {
            var services = port.ApplicationServices;
            port.Use(next =>
                connection =>
                {
                    connection.RemoteEndPoint = DualStack.Unmap(connection.RemoteEndPoint);
                    connection.LocalEndPoint = DualStack.Unmap(connection.LocalEndPoint);
                    return next(connection);
                }
            );
            port.Use(next => connection => services.GetRequiredService<RestoreMonitor>().ServeAsync(connection, next));
            port.Use(next =>
                connection =>
                    services
                        .GetRequiredService<ClientAccounts>()
                        .ServeAsync(connection, next, isHttp2: port.Protocols == HttpProtocols.Http2)
            );
        });
    }
}
