using System.Net;
using PaxosStore.Kv;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>Decides which addresses a probe connects to.</summary>
internal interface IProbeTargetResolver
{
    /// <param name="target">The host and port that the check, or a redirect, names.</param>
    /// <param name="nodeAddress">The address of the check's node.</param>
    /// <param name="cancellation">Cancels the lookup.</param>
    /// <exception cref="IOException">The probe may not connect to the target.</exception>
    Task<IPAddress[]> ResolveAsync(DnsEndPoint target, string nodeAddress, CancellationToken cancellation);
}

/// <summary>
/// Restricts the targets of a server's probes. Clients choose the target and read the response, so a check could
/// otherwise be used for server-side request forgery.
/// </summary>
internal sealed class CheckGuard(IKvStore store, ConsulOptions options) : IProbeTargetResolver
{
    // Cloud metadata services expose the machine's credentials at these addresses.
    private static readonly IPNetwork[] CloudMetadata = Parse([
        "169.254.0.0/16",
        "fe80::/10",
        "fd00:ec2::/32",
        "fd20:ce::254/128",
        "fd00:c1::a9fe:a9fe/128",
        "100.100.100.200/32",
        "168.63.129.16/32",
    ]);
    private static readonly IPNetwork[] LocalHost = Parse("127.0.0.0/8", "0.0.0.0/8", "::/127");

    public async Task<IPAddress[]> ResolveAsync(DnsEndPoint target, string nodeAddress, CancellationToken cancellation)
    {
        // A loopback target refers to the client's host, where a Consul agent would have run the check.
        var isLocal =
            ConsulNames.AreEqual(target.Host.TrimEnd('.'), "localhost")
            || (IPAddress.TryParse(target.Host, out var named) && Contains(LocalHost, named));
        var host = isLocal ? nodeAddress : target.Host;
        var addresses = IPAddress.TryParse(host, out var literal)
            ? [literal]
            : await System.Net.Dns.GetHostAddressesAsync(host, cancellation);

        // The rules apply after name resolution, so that a name cannot bypass them.
        var byBlockReason = addresses.ToLookup(address => GetBlockReason(address, target.Port));
        return byBlockReason.Contains(null)
            ? [.. byBlockReason[null]]
            : throw new IOException(
                $"checks may not connect to {host}:{target.Port}: {byBlockReason.FirstOrDefault()?.Key}"
            );
    }

    /// <summary>Returns why a probe may not connect, or null if it may.</summary>
    internal string? GetBlockReason(IPAddress address, int port)
    {
        if (IsCloudMetadata(address))
        {
            return "the address is link-local or serves a cloud's metadata";
        }

        // Block peer ports on every host, because a member may have addresses that it does not advertise.
        var peers = store.Status.Members.SelectMany(member => member.PeerUrls).Select(url => new Uri(url)).ToList();
        if (peers.Exists(peer => peer.Port == port))
        {
            return "the members of the store use this port among themselves";
        }

        if (options.CheckNetworks.Count > 0)
        {
            return Contains(options.CheckNetworks, address) ? null : "the address is outside --consul-check-networks";
        }

        var isLocalCluster = peers.TrueForAll(peer => peer.IsLoopback);
        return Contains(LocalHost, address) && !isLocalCluster ? "the address is the server's own loopback" : null;
    }

    internal static bool IsCloudMetadata(IPAddress address) => Contains(CloudMetadata, address);

    private static bool Contains(IEnumerable<IPNetwork> networks, IPAddress address) =>
        networks.Any(network => network.Contains(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address));

    private static IPNetwork[] Parse(params string[] networks) => Array.ConvertAll(networks, IPNetwork.Parse);
}
