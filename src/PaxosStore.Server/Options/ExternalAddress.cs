using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace PaxosStore.Server.Options;

/// <summary>Finds the local address that other machines are most likely able to reach.</summary>
internal static class ExternalAddress
{
    // These addresses are reserved for documentation, so they resolve to the default route.
    private static readonly IPAddress[] RouteProbeTargets =
    [
        IPAddress.Parse("198.51.100.1"),
        IPAddress.Parse("2001:db8::1"),
    ];

    /// <summary>
    /// Returns the source address of the default route. Without one, as in an internal container network, falls back to
    /// the first interface address and then to loopback. IPv4 is preferred.
    /// </summary>
    internal static IPAddress Find()
    {
        var candidates = RouteProbeTargets.Select(GetSourceAddress).Concat(GetInterfaceAddresses()).OfType<IPAddress>();
        return candidates.FirstOrDefault(address => !address.IsIPv6LinkLocal && !IPAddress.IsLoopback(address))
            ?? IPAddress.Loopback;
    }

    /// <summary>Connects a datagram socket, which looks up the route and sends nothing.</summary>
    private static IPAddress? GetSourceAddress(IPAddress target)
    {
        try
        {
            using var socket = new Socket(target.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(target, 9);
            return (socket.LocalEndPoint as IPEndPoint)?.Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }

    private static IEnumerable<IPAddress> GetInterfaceAddresses() =>
        NetworkInterface
            .GetAllNetworkInterfaces()
            .Where(adapter => adapter.OperationalStatus == OperationalStatus.Up)
            .SelectMany(adapter => adapter.GetIPProperties().UnicastAddresses)
            .Select(unicast => unicast.Address)
            .OrderBy(address => address.AddressFamily == AddressFamily.InterNetworkV6);
}
