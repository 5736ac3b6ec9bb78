using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace PaxosStore.Testing.Processes;

/// <summary>Relays TCP connections to a server. It can limit, cut and reset them.</summary>
public sealed class FaultyLink : IDisposable
{
    // Small, so that the relay adds little queue to a slow link.
    private const int ReceiveBufferBytes = 32 << 10;

    private static readonly TimeSpan MaxBurst = TimeSpan.FromMilliseconds(20);

    private readonly TcpListener _listener = new(IPAddress.Loopback, FreePorts.One());
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _dropped = new();
    private readonly ConcurrentDictionary<TcpClient, bool> _connections = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Lock _gate = new();
    private TimeSpan _busyUntil;
    private long _relayedBytes;
    private volatile bool _isCut;

    /// <summary>Starts to relay.</summary>
    public FaultyLink(Uri server)
    {
        _listener.Server.ReceiveBufferSize = ReceiveBufferBytes;
        _listener.Start();
        Url = new Uri($"http://{_listener.LocalEndpoint}");
        _ = AcceptAsync(server, _stop.Token);
    }

    /// <summary>The URL that leads to the server.</summary>
    public Uri Url { get; }

    /// <summary>Whether the link drops all bytes and closes nothing.</summary>
    public bool IsCut
    {
        get => _isCut;
        set => _isCut = value;
    }

    /// <summary>The bandwidth that all connections share, or null for no limit.</summary>
    public int? BytesPerSecond
    {
        get
        {
            lock (_gate)
            {
                return field;
            }
        }
        set
        {
            lock (_gate)
            {
                field = value;
            }
        }
    }

    /// <summary>The bytes relayed so far, in both directions.</summary>
    public long RelayedBytes => Interlocked.Read(ref _relayedBytes);

    /// <summary>Closes all connections. New ones succeed.</summary>
    public void Reset()
    {
        foreach (var connection in _connections.Keys)
        {
            connection.Dispose();
        }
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
        using var far = new TcpClient { NoDelay = true };
        near.NoDelay = true;
        await far.ConnectAsync(server.Host, server.Port, stop);
        _connections[near] = true;
        await Task.WhenAny(CopyAsync(near, far, stop), CopyAsync(far, near, stop));
        _connections.TryRemove(near, out _);
    }

    /// <summary>Reserves the link for some bytes, and returns how long they must wait.</summary>
    private TimeSpan Reserve(int bytes)
    {
        lock (_gate)
        {
            if (BytesPerSecond is not { } rate)
            {
                return TimeSpan.Zero;
            }

            var now = _clock.Elapsed;
            _busyUntil =
                (_busyUntil > now - MaxBurst ? _busyUntil : now - MaxBurst)
                + TimeSpan.FromSeconds((double)bytes / rate);
            return _busyUntil > now ? _busyUntil - now : TimeSpan.Zero;
        }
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
                await Task.Delay(Reserve(read), stop);
                await target.GetStream().WriteAsync(buffer.AsMemory(0, read), stop);
                Interlocked.Add(ref _relayedBytes, read);
            }
        }
    }
}
