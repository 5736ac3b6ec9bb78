using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Embedded;

/// <summary>Chooses loopback ports for a test, and keeps the system from giving them to somebody else.</summary>
/// <remarks>
/// A port is unused until its member listens, and again while that member is down. The next listener that asks for any
/// free port could get it, and the member would fail to start. Linux chooses no port that a socket has bound, but lets
/// a listener ask for it by number. Other systems refuse that too, so there the ports only differ from each other.
/// </remarks>
internal sealed class ReservedPorts : IDisposable
{
    private readonly ConcurrentDictionary<int, Socket> _sockets = new();

    public int Take()
    {
        while (true)
        {
            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port: 0));
            var port = ((IPEndPoint)socket.LocalEndPoint!).Port;
            var isNew = _sockets.TryAdd(port, socket);
            if (!isNew || !OperatingSystem.IsLinux())
            {
                socket.Dispose();
            }

            if (isNew)
            {
                return port;
            }
        }
    }

    public void Dispose()
    {
        foreach (var socket in _sockets.Values)
        {
            socket.Dispose();
        }
    }
}
