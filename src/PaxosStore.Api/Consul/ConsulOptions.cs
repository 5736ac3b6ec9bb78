using System.Net;

namespace PaxosStore.Api.Consul;

/// <summary>Options of the Consul API.</summary>
/// <param name="NodeName">The name of this server's node in the catalog.</param>
/// <param name="Address">The address at which other hosts reach this server.</param>
public sealed record ConsulOptions(string NodeName, string Address)
{
    /// <summary>The name of the only datacenter.</summary>
    public string Datacenter { get; init; } = "dc1";

    /// <summary>The maximum size of a request body in bytes. The default is Consul's.</summary>
    public int MaxRequestBytes { get; init; } = 512 * 1024;

    /// <summary>The proxies whose <c>X-Forwarded-For</c> header identifies the client.</summary>
    public IReadOnlyList<IPNetwork> TrustedProxies { get; init; } = [];

    /// <summary>Whether all clients share one node, as they do when they call one central Consul agent.</summary>
    public bool UseSharedNode { get; init; }

    /// <summary>The networks that health checks may connect to. An empty list allows any network.</summary>
    public IReadOnlyList<IPNetwork> CheckNetworks { get; init; } = [];

    /// <summary>The addresses on which the server answers DNS queries, over UDP and TCP.</summary>
    public IReadOnlyList<IPEndPoint> DnsEndPoints { get; init; } = [];

    /// <summary>The DNS domain of services and nodes.</summary>
    public string Domain { get; init; } = "consul";

    /// <summary>The DNS servers that resolve names outside <see cref="Domain"/>, in order of preference.</summary>
    public IReadOnlyList<IPEndPoint> Recursors { get; init; } = [];

    /// <summary>How long resolvers may cache the records of a service.</summary>
    public TimeSpan ServiceTtl { get; init; }

    /// <summary>How long resolvers may cache the records of a node.</summary>
    public TimeSpan NodeTtl { get; init; }

    /// <summary>Rejects a request that names another datacenter.</summary>
    internal void RequireLocalDatacenter(string? name)
    {
        if (!string.IsNullOrEmpty(name) && name != Datacenter)
        {
            throw ConsulException.ServerError("No path to datacenter");
        }
    }
}
