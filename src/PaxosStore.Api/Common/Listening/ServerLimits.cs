using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Common;

/// <summary>The web server's limits. They hold for all its ports, and so for the clients of every API.</summary>
public static class ServerLimits
{
    /// <summary>
    /// Sets limits under which a response may last for days, and a slow reader is held back instead of cut off.
    /// </summary>
    public static void SetServerLimits(this KestrelServerOptions kestrel)
    {
        ArgumentNullException.ThrowIfNull(kestrel);
        kestrel.AddServerHeader = false;

        // Replies have few, short headers. Looking them up in the connection's table costs more than writing them out.
        kestrel.AllowResponseHeaderCompression = false;
        kestrel.Limits.KeepAliveTimeout = TimeSpan.FromMinutes(10);
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.MinRequestBodyDataRate = null;

        // The budget needs the store, which must not be created while the web server is configured.
        kestrel.ConfigureEndpointDefaults(port =>
            port.Use(next =>
                connection =>
                    port.ApplicationServices.GetRequiredService<UnauthenticatedBudget>().ServeAsync(connection, next)
            )
        );
    }
}
