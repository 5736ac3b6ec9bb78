using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Platform;

/// <summary>Gives <c>0.0.0.0</c> the meaning that it has in etcd and Consul: all IPv4 and IPv6 addresses.</summary>
public static class DualStack
{
    /// <summary>Returns the address to bind for a configured one.</summary>
    public static IPAddress Widen(IPAddress address) =>
        IPAddress.Any.Equals(address) && Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : address;

    /// <summary>Returns the address to bind for a listen URL. <c>localhost</c> is the IPv4 loopback address.</summary>
    public static IPAddress GetListenAddress(Uri url) =>
        url.DnsSafeHost == "localhost" ? IPAddress.Loopback : Widen(IPAddress.Parse(url.DnsSafeHost));

    /// <summary>
    /// Returns an IPv4 endpoint in its usual form. An IPv6 socket reports it as <c>::ffff:10.0.0.1</c>.
    /// </summary>
    public static EndPoint? Unmap(EndPoint? endpoint) =>
        endpoint is IPEndPoint { Address.IsIPv4MappedToIPv6: true } mapped
            ? new IPEndPoint(mapped.Address.MapToIPv4(), mapped.Port)
            : endpoint;
}
