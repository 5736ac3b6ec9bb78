using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Common;

/// <summary>Configures Kestrel's limits, which apply to all ports and all APIs.</summary>
public static class ServerLimits
{
    /// <summary>Allows responses to last for days. Slow readers cause backpressure and are not disconnected.</summary>
    public static void SetServerLimits(this KestrelServerOptions kestrel)
    {
        ArgumentNullException.ThrowIfNull(kestrel);
        kestrel.AddServerHeader = false;

        // An idle connection would keep the headers of its last requests, which no request is charged for.
        kestrel.DisableStringReuse = true;

        // Response headers are few and short, so HPACK compression costs more than it saves.
        kestrel.AllowResponseHeaderCompression = false;
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromMinutes(10);
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.MinRequestBodyDataRate = null;

        // Each API enforces the request limit with its own error. Kestrel's default lies below the highest limit.
        kestrel.Limits.MaxRequestBodySize = Kv.CommandCodec.MaxCommandBytes;

        // The accounts need the store, which must not be created while the web server is configured.
        kestrel.ConfigureEndpointDefaults(port =>
            port.Use(next =>
                connection =>
                    port.ApplicationServices.GetRequiredService<ClientAccounts>()
                        .ServeAsync(connection, next, isHttp2: port.Protocols == HttpProtocols.Http2)
            )
        );
    }
}
