using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Kv;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>Options of the ZooKeeper API.</summary>
public sealed class ZooKeeperOptions
{
    /// <summary>
    /// The tick duration. An inactive session expires at most one tick after
    /// its timeout.
    /// </summary>
    public TimeSpan TickTime { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>The minimum session timeout. The default is 2 ticks.</summary>
    public TimeSpan? MinSessionTimeout { get; set; }

    /// <summary>The maximum session timeout. The default is 20 ticks.</summary>
    public TimeSpan? MaxSessionTimeout { get; set; }

    /// <summary>The maximum number of connections from one address, or 0 for no limit.</summary>
    public int MaxClientConnections { get; set; }

    /// <summary>The passwords of the SASL users, by name. Without users, SASL is disabled.</summary>
    public IReadOnlyDictionary<string, string> SaslUsers { get; set; } = new Dictionary<string, string>();

    /// <summary>Whether every client must authenticate with SASL.</summary>
    public bool RequireSasl { get; set; }

    /// <summary>The SASL user who bypasses all ACLs.</summary>
    public string? SuperUser { get; set; }

    /// <summary>Whether to reject writes that exceed a hard quota. Old clients crash on that error.</summary>
    public bool EnforceQuota { get; set; }

    /// <summary>The digest identity that bypasses all ACLs, as <c>user:base64(sha1(user:password))</c>.</summary>
    public string? SuperDigest { get; set; }

    /// <summary>The maximum request size in bytes. The default matches the reply limit of Java clients.</summary>
    public int MaxRequestBytes { get; set; } = 1_048_575;

    /// <summary>The port that the command <c>conf</c> shows.</summary>
    public int ClientPort { get; set; } = 2181;

    internal int TickMs => (int)TickTime.TotalMilliseconds;

    internal int MinTimeoutMs => (int)(MinSessionTimeout ?? (2 * TickTime)).TotalMilliseconds;

    internal int MaxTimeoutMs => (int)(MaxSessionTimeout ?? (20 * TickTime)).TotalMilliseconds;
}

/// <summary>Serves the ZooKeeper protocol from the <see cref="IKvStore"/> in the service container.</summary>
public static class ZooKeeperApi
{
    /// <summary>Registers the API's services.</summary>
    public static IServiceCollection AddZooKeeperApi(
        this IServiceCollection services,
        Action<ZooKeeperOptions>? configure = null
    )
    {
        var options = new ZooKeeperOptions();
        configure?.Invoke(options);
        services.AddCommon();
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

        // The handler needs the store, which must not be created while the web server is configured.
        port.Run(connection => port.ApplicationServices.GetRequiredService<Handshake>().OnConnectedAsync(connection));
    }

    /// <summary>Maps the endpoints of ZooKeeper's AdminServer.</summary>
    public static void MapZooKeeperCommands(this IEndpointRouteBuilder endpoints)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        endpoints.Map(
            "/commands/{name?}",
            endpoints.ServiceProvider.GetRequiredService<AdminCommands>().HandleHttpAsync
        );
    }
}
