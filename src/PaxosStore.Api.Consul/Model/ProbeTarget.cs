using System.Net;

namespace PaxosStore.Api.Consul.Model;

/// <summary>Tells which host a check means.</summary>
internal static class ProbeTarget
{
    /// <summary>The addresses at which a host reaches itself.</summary>
    internal static readonly IPNetwork[] LocalHost = Array.ConvertAll(
        ["127.0.0.0/8", "0.0.0.0/8", "::/127"],
        IPNetwork.Parse
    );

    /// <summary>A loopback target refers to the client's host, where a Consul agent would have run the check.</summary>
    internal static bool MeansOwnNode(string host) =>
        host.Length == 0
        || ConsulNames.AreEqual(host.TrimEnd('.'), "localhost")
        || (IPAddress.TryParse(host, out var named) && Contains(LocalHost, named));

    internal static bool Contains(IEnumerable<IPNetwork> networks, IPAddress address) =>
        networks.Any(network => network.Contains(address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address));
}
