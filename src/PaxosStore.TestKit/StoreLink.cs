using System.Net;
using System.Net.Sockets;

namespace PaxosStore.TestKit;

/// <summary>
/// The port behind <see cref="ApplicationNode.StoreEndpoint"/>. Each life of a node has its own, so a thread that
/// outlives a crash can't reach the store after a restart.
/// </summary>
internal sealed class StoreLink : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, port: 0);
    private volatile bool _isClosed;

    /// <param name="forward">Continues a connection.</param>
    public StoreLink(Func<Socket, Task> forward)
    {
        _listener.Start();
        Endpoint = $"http://{_listener.LocalEndpoint}";
        _ = AcceptAsync(forward);
    }

    public string Endpoint { get; }

    public void Dispose()
    {
        _isClosed = true;
        _listener.Dispose();
    }

    private async Task AcceptAsync(Func<Socket, Task> forward)
    {
        while (!_isClosed)
        {
            try
            {
                _ = forward(await _listener.AcceptSocketAsync());
            }
            catch (Exception e) when (_isClosed || Network.IsEndOfConnection(e))
            {
                // The link was closed, or a client has given up before it was accepted.
            }
        }
    }
}
