using System.Net;
using System.Net.Sockets;
using PaxosStore.Node;

namespace PaxosStore.Server.Hosting;

/// <summary>Resolves and checks the listen addresses.</summary>
internal static class Ports
{
    /// <summary>Returns the IP address to bind. <c>localhost</c> maps to the IPv4 loopback address.</summary>
    internal static IPAddress Address(Uri url) =>
        url.DnsSafeHost == "localhost" ? IPAddress.Loopback : IPAddress.Parse(url.DnsSafeHost);

    /// <summary>Whether a listener on the first address also gets connections to the second.</summary>
    internal static bool Covers(Uri first, Uri second)
    {
        var listenAddress = Address(first);
        var targetAddress = Address(second);
        return first.Port == second.Port
            && (
                listenAddress.Equals(targetAddress)
                || listenAddress.Equals(IPAddress.IPv6Any)
                || (listenAddress.Equals(IPAddress.Any) && targetAddress.AddressFamily == AddressFamily.InterNetwork)
            );
    }

    /// <summary>
    /// Test-binds every address before the node starts, so that a failure can name the flag to change.
    /// </summary>
    /// <exception cref="NodeStartupException">An address can't be bound.</exception>
    internal static void RequireFree(IEnumerable<(string Flag, Uri Url)> listenUrls)
    {
        foreach (var (flag, url) in listenUrls)
        {
            var endpoint = new IPEndPoint(Address(url), url.Port);
            try
            {
                using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
                if (endpoint.Address.Equals(IPAddress.IPv6Any))
                {
                    socket.DualMode = true;
                }

                socket.Bind(endpoint);
                socket.Listen();
            }
            catch (SocketException e)
            {
                throw new NodeStartupException(Explain(flag, url, e.SocketErrorCode, e.Message));
            }
        }
    }

    /// <summary>Returns an error message for a failed bind, including a suggested fix.</summary>
    internal static string Explain(string flag, Uri url, SocketError error, string message) =>
        error switch
        {
            SocketError.AddressAlreadyInUse =>
                $"port {url.Port} is in use: can't listen on {url.Authority}. Stop the process that uses it "
                    + $"(see ss -ltnp), or choose another address with {flag}",
            SocketError.AddressNotAvailable =>
                $"{url.Authority} is not an address of this machine: set a local address with {flag}",
            SocketError.AccessDenied =>
                $"port {url.Port} may only be used by privileged programs: choose one above 1023 with {flag}",
            _ => $"can't listen on {url.Authority} ({message}): choose another address with {flag}",
        };
}
