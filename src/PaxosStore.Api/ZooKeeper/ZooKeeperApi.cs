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
    /// The time-out of a session is 2 to 20 ticks. A silent session ends at most one tick after its time-out.
    /// </summary>
    public TimeSpan TickTime { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>Whether the hard limits of quotas refuse writes. Old clients do not survive that error.</summary>
    public bool EnforceQuota { get; set; }

    /// <summary>The digest identity that passes every ACL, as <c>user:base64(sha1(user:password))</c>.</summary>
    public string? SuperDigest { get; set; }

    /// <summary>Largest request in bytes. Java clients can't read larger replies by default.</summary>
    public int MaxRequestBytes { get; set; } = 1_048_575;

    /// <summary>The port that the command <c>conf</c> shows.</summary>
    public int ClientPort { get; set; } = 2181;

    internal int TickMs => (int)TickTime.TotalMilliseconds;

    internal int MinTimeoutMs => 2 * TickMs;

    internal int MaxTimeoutMs => 20 * TickMs;
}

/// <summary>ZooKeeper's protocol in front of the <see cref="IKvStore"/> found in the service container.</summary>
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

    /// <summary>Serves the protocol and the four-letter words on a port, and nothing else there.</summary>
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

    /// <summary>Maps the pages of ZooKeeper's AdminServer.</summary>
    public static void MapZooKeeperCommands(this IEndpointRouteBuilder endpoints)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        endpoints.Map("/commands/{name?}", endpoints.ServiceProvider.GetRequiredService<AdminCommands>().PageAsync);
    }
}
