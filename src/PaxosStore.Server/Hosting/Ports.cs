using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Server.Hosting;

/// <summary>Resolves and checks the listen addresses.</summary>
internal static class Ports
{
    /// <summary>Returns the TCP port or Unix socket to bind.</summary>
    internal static EndPoint GetEndPoint(Uri url) =>
        OptionValue.IsUnix(url)
            ? new UnixDomainSocketEndPoint(GetSocketPath(url))
            : new IPEndPoint(DualStack.GetListenAddress(url), url.Port);

    /// <summary>Replaces port 0 with a port that the operating system chooses.</summary>
    /// <exception cref="MemberStartupException">The address can't be bound.</exception>
    internal static Uri WithFreePort(string flag, Uri url) => new UriBuilder(url) { Port = TestBind(flag, url) }.Uri;

    /// <summary>Test-binds a Unix socket, and deletes the file that a killed process has left.</summary>
    /// <exception cref="MemberStartupException">The socket can't be bound.</exception>
    internal static void RequireFreeSocket(Uri url)
    {
        try
        {
            var endpoint = GetEndPoint(url);
            if (new FileInfo(GetSocketPath(url)) is { Exists: true, Length: 0 } file && IsAbandoned(endpoint))
            {
                file.Delete();
            }

            using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            socket.Bind(endpoint);
        }
        catch (Exception e) when (e is SocketException or ArgumentException or UnauthorizedAccessException)
        {
            throw new MemberStartupException(
                $"can't listen on {url.OriginalString} ({e.Message}): choose an unused path in a writable directory"
            );
        }
    }

    /// <summary>Whether a listener on the first address also gets connections to the second.</summary>
    internal static bool Covers(Uri first, Uri second)
    {
        var listenAddress = DualStack.GetListenAddress(first);
        var targetAddress = DualStack.GetListenAddress(second);
        return first.Port == second.Port
            && (
                listenAddress.Equals(targetAddress)
                || listenAddress.Equals(IPAddress.IPv6Any)
                || (listenAddress.Equals(IPAddress.Any) && targetAddress.AddressFamily == AddressFamily.InterNetwork)
            );
    }

    /// <summary>
    /// Test-binds every address before the member starts, so that a failure can name the flag to change.
    /// </summary>
    /// <exception cref="MemberStartupException">An address can't be bound.</exception>
    internal static void RequireFree(IEnumerable<(string Flag, Uri Url)> listenUrls)
    {
        foreach (var (flag, url) in listenUrls)
        {
            TestBind(flag, url);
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

    // As in etcd, unix://localhost:2379 names a file in the working directory.
    private static string GetSocketPath(Uri url) => url.OriginalString.Split("://", 2)[1];

    private static bool IsAbandoned(EndPoint endpoint)
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Connect(endpoint);
            return false;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.ConnectionRefused)
        {
            return true;
        }
    }

    /// <summary>Binds and releases an address, and returns the port that it got.</summary>
    private static int TestBind(string flag, Uri url)
    {
        var endpoint = new IPEndPoint(DualStack.GetListenAddress(url), url.Port);
        try
        {
            using var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            if (endpoint.Address.Equals(IPAddress.IPv6Any))
            {
                socket.DualMode = true;
            }

            socket.Bind(endpoint);
            socket.Listen();
            return ((IPEndPoint)socket.LocalEndPoint!).Port;
        }
        catch (SocketException e)
        {
            throw new MemberStartupException(Explain(flag, url, e.SocketErrorCode, e.Message));
        }
    }
}
