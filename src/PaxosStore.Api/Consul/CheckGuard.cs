using System.Net;
using PaxosStore.Kv;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Decides where a probe may connect. Clients choose the target and read the answer, so a check is a way into the
/// servers' network.
/// </summary>
/// <param name="allowed">The networks of the services; empty for any.</param>
internal sealed class CheckGuard(IReadOnlyList<IPNetwork> allowed)
{
    // Clouds serve the credentials of their machines here.
    private static readonly IPNetwork[] Metadata = Networks(
        "169.254.0.0/16",
        "fe80::/10",
        "fd00:ec2::/32",
        "fd20:ce::254/128",
        "fd00:c1::a9fe:a9fe/128",
        "100.100.100.200/32",
        "168.63.129.16/32"
    );
    private static readonly IPNetwork[] ThisHost = Networks("127.0.0.0/8", "0.0.0.0/8", "::/127");

    /// <summary>Why a probe may not connect; null if it may.</summary>
    internal string? Refusal(IPAddress address, int port, IEnumerable<MemberInfo> members)
    {
        if (address.IsIPv4MappedToIPv6)
        {
            address = address.MapToIPv4();
        }

        var peers = members.SelectMany(member => member.PeerUrls).Select(url => new Uri(url)).ToList();
        if (IsIn(Metadata))
        {
            return "the address is link-local or serves a cloud's metadata";
        }

        // The port is refused on every host, because a member has more addresses than it advertises.
        if (peers.Exists(peer => peer.Port == port))
        {
            return "the members of the store use this port among themselves";
        }

        if (allowed.Count > 0)
        {
            return IsIn(allowed) ? null : "the address is outside --consul-check-networks";
        }

        return IsIn(ThisHost) && !peers.TrueForAll(peer => peer.IsLoopback)
            ? "the address is the server's own loopback"
            : null;

        bool IsIn(IEnumerable<IPNetwork> networks) => networks.Any(network => network.Contains(address));
    }

    private static IPNetwork[] Networks(params string[] texts) => [.. texts.Select(text => IPNetwork.Parse(text))];
}
