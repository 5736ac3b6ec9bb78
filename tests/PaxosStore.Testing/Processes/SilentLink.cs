using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace PaxosStore.Testing.Processes;

/// <summary>Relays TCP connections to a server. Once it is cut, it drops all bytes and closes nothing.</summary>
public sealed class SilentLink : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, FreePorts.One());
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _dropped = new();
    private volatile bool _isCut;

    /// <summary>Starts to relay.</summary>
    public SilentLink(Uri server)
    {
        _listener.Start();
        Url = new Uri($"http://{_listener.LocalEndpoint}");
        _ = AcceptAsync(server, _stop.Token);
    }

    /// <summary>The URL that leads to the server.</summary>
    public Uri Url { get; }

    /// <summary>Whether the link drops all bytes.</summary>
    public bool IsCut
    {
        get => _isCut;
        set => _isCut = value;
    }

    /// <summary>Whether the link has dropped bytes that contain the text.</summary>
    public bool HasDropped(string text) => _dropped.Any(bytes => bytes.Contains(text, StringComparison.Ordinal));

    /// <inheritdoc/>
    public void Dispose()
    {
        _stop.Cancel();
        _listener.Dispose();
        _stop.Dispose();
    }

    private async Task AcceptAsync(Uri server, CancellationToken stop)
    {
        while (true)
        {
            _ = RelayAsync(await _listener.AcceptTcpClientAsync(stop), server, stop);
        }
    }

    private async Task RelayAsync(TcpClient accepted, Uri server, CancellationToken stop)
    {
        using var near = accepted;
        using var far = new TcpClient();
        await far.ConnectAsync(server.Host, server.Port, stop);
        await Task.WhenAny(CopyAsync(near, far, stop), CopyAsync(far, near, stop));
    }

    private async Task CopyAsync(TcpClient source, TcpClient target, CancellationToken stop)
    {
        var buffer = new byte[8192];
        int read;
        while ((read = await source.GetStream().ReadAsync(buffer, stop)) > 0)
        {
            if (_isCut)
            {
                _dropped.Enqueue(Encoding.Latin1.GetString(buffer, 0, read));
            }
            else
            {
                await target.GetStream().WriteAsync(buffer.AsMemory(0, read), stop);
            }
        }
    }
}
