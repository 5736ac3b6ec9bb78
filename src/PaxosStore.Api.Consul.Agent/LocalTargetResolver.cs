using System.Net;
using PaxosStore.Api.Consul.Checks;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Resolves the targets of an agent's probes. Unlike a server, the agent may probe its own loopback.</summary>
internal sealed class LocalTargetResolver : IProbeTargetResolver
{
    public async Task<IPAddress[]> ResolveAsync(DnsEndPoint target, string nodeAddress, CancellationToken cancellation)
    {
        var isWildcard = target.Host is "0.0.0.0" or "::" or "[::]";
        IPAddress[] addresses = isWildcard
            ? [IPAddress.Loopback, IPAddress.IPv6Loopback]
            : await System.Net.Dns.GetHostAddressesAsync(target.Host, cancellation);
        var allowed = Array.FindAll(addresses, address => !CheckGuard.IsCloudMetadata(address));
        return allowed.Length > 0
            ? allowed
            : throw new IOException(
                $"checks may not connect to {target.Host}: the address is link-local or serves a cloud's metadata"
            );
    }
}
