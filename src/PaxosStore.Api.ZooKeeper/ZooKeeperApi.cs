using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Kv;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>Serves the ZooKeeper protocol from the <see cref="IKvStore"/> in the service container.</summary>
public static class ZooKeeperApi
{
    /// <summary>Registers the API's services.</summary>
    public static IServiceCollection AddZooKeeperApi(this IServiceCollection services, ZooKeeperOptions options)
    {
        services
            .AddSingleton(options)
            .AddSingleton<Clients>()
            .AddSingleton<WatchTable>()
            .AddSingleton<Reports>()
            .AddSingleton<AdminCommands>();
        return services.AddSingleton<ZooKeeperMetrics>().AddSingleton<Handshake>();
    }

    /// <summary>Dedicates a port to the ZooKeeper protocol and the four-letter words.</summary>
    /// <param name="port">The port.</param>
    /// <param name="tls">TLS for the port; null for cleartext.</param>
    public static void UseZooKeeper(this ListenOptions port, ClientTls? tls = null)
    {
        ArgumentNullException.ThrowIfNull(port);
        port.Protocols = HttpProtocols.None;
        tls?.Use(port);

        // Resolve the handler for each connection, not here. It depends on the store, and resolving that while the web
        // server is configured would start the member too early.
        port.Run(connection => port.ApplicationServices.GetRequiredService<Handshake>().OnConnectedAsync(connection));
    }

    /// <summary>Maps the endpoints of ZooKeeper's AdminServer.</summary>
    public static void MapZooKeeperCommands(this IEndpointRouteBuilder endpoints)
    {
        endpoints.Map(
            "/commands/{name?}",
            endpoints.ServiceProvider.GetRequiredService<AdminCommands>().HandleHttpAsync
        );
    }
}
