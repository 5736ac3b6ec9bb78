using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace PaxosStore.TestKit;

/// <summary>
/// Forwards the TCP connections from one life of a node to the store. Each life has a link of its own, so a thread that
/// outlives a crash can't reach the store after a restart.
/// </summary>
internal sealed class StoreLink : IDisposable
{
    private const int BufferBytes = 16 << 10;

    private readonly TcpListener _listener = new(IPAddress.Loopback, port: 0);
    private readonly Uri _store;
    private readonly Gate _gate;

    [SuppressMessage("Usage", "CA2213", Justification = "The token stays in use after disposal, and owns no timer.")]
    private readonly CancellationTokenSource _closed = new();

    public StoreLink(Uri store, Gate gate)
    {
        _store = store;
        _gate = gate;
        _listener.Start();
        Endpoint = $"http://{_listener.LocalEndpoint}";
        _ = AcceptAsync();
    }

    public string Endpoint { get; }

    public void Dispose()
    {
        _closed.Cancel();
        _listener.Dispose();
    }

    private static bool IsEndOfConnection(Exception e) =>
        e is SocketException or IOException or OperationCanceledException or ObjectDisposedException;

    private async Task AcceptAsync()
    {
        while (!_closed.IsCancellationRequested)
        {
            try
            {
                _ = ForwardAsync(await _listener.AcceptTcpClientAsync(_closed.Token));
            }
            catch (Exception e) when (IsEndOfConnection(e))
            {
                // The link was closed, or a client has given up before it was accepted.
            }
        }
    }

    private async Task ForwardAsync(TcpClient node)
    {
        using var client = node;
        using var store = new TcpClient { NoDelay = true };
        try
        {
            client.NoDelay = true;
            await _gate.PassAsync(_closed.Token);
            await store.ConnectAsync(_store.Host, _store.Port, _closed.Token);
        }
        catch (Exception e) when (IsEndOfConnection(e))
        {
            // The store is down. The node sees a closed connection.
            return;
        }

        await Task.WhenAny(
            CopyAsync(client.GetStream(), store.GetStream()),
            CopyAsync(store.GetStream(), client.GetStream())
        );
    }

    private async Task CopyAsync(Stream source, Stream target)
    {
        var buffer = new byte[BufferBytes];
        try
        {
            int count;
            do
            {
                count = await source.ReadAsync(buffer, _closed.Token);
                await _gate.PassAsync(_closed.Token);
                await target.WriteAsync(buffer.AsMemory(0, count), _closed.Token);
            } while (count > 0);
        }
        catch (Exception e) when (IsEndOfConnection(e))
        {
            // The caller closes both ends.
        }
    }
}
