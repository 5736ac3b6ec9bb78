using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace PaxosStore.Testing.Processes;

/// <summary>Relays TCP connections to a server. It can limit, delay, cut and reset them.</summary>
public sealed class FaultyLink : IDisposable
{
    // Small, so that the relay adds little queue to a slow link.
    private const int ReceiveBufferBytes = 32 << 10;

    private static readonly TimeSpan MaxBurst = TimeSpan.FromMilliseconds(20);

    private readonly TcpListener _listener;
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _dropped = new();
    private readonly ConcurrentDictionary<Connection, bool> _connections = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Lock _gate = new();
    private volatile TaskCompletionSource? _hold;
    private volatile Uri _server;
    private volatile Connection? _firstHeld;
    private TimeSpan _busyUntil;
    private long _relayedBytes;
    private volatile bool _isCut;

    /// <summary>Starts to relay from a loopback port, by default a free one.</summary>
    public FaultyLink(Uri server, int? port = null)
    {
        _server = server;
        _listener = new TcpListener(IPAddress.Loopback, port ?? FreePorts.One());
        _listener.Server.ReceiveBufferSize = ReceiveBufferBytes;
        _listener.Start();
        Url = new Uri($"http://{_listener.LocalEndpoint}");
        _ = AcceptAsync(_stop.Token);
    }

    /// <summary>The URL that leads to the server.</summary>
    public Uri Url { get; }

    /// <summary>The server that new connections lead to.</summary>
    public Uri Server
    {
        get => _server;
        set => _server = value;
    }

    /// <summary>Whether <see cref="Hold"/> has delayed a connection.</summary>
    public bool HasHeld => _firstHeld is not null;

    /// <summary>Whether the server has answered the first connection that was delayed.</summary>
    public bool IsHeldAnswered => _firstHeld is { IsAnswered: true };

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
            connection.Near.Dispose();
        }
    }

    /// <summary>Ends the open connections, and delays new ones until <see cref="Pass"/>.</summary>
    public void Hold()
    {
        _hold = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        foreach (var connection in _connections.Keys)
        {
            connection.End();
        }
    }

    /// <summary>Lets delayed and new connections through.</summary>
    public void Pass() => _hold?.TrySetResult();

    /// <summary>Drops all further bytes of the open connections. New ones work.</summary>
    public void Silence()
    {
        foreach (var connection in _connections.Keys)
        {
            connection.IsSilent = true;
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

    private async Task AcceptAsync(CancellationToken stop)
    {
        while (true)
        {
            _ = RelayAsync(await _listener.AcceptTcpClientAsync(stop), stop);
        }
    }

    private async Task RelayAsync(TcpClient accepted, CancellationToken stop)
    {
        using var near = accepted;
        using var far = new TcpClient { NoDelay = true };
        near.NoDelay = true;
        var connection = new Connection(near, far);
        if (_hold is { Task.IsCompleted: false } hold)
        {
            lock (_gate)
            {
                _firstHeld ??= connection;
            }

            await hold.Task.WaitAsync(stop);
        }

        var server = _server;
        await far.ConnectAsync(server.Host, server.Port, stop);
        _connections[connection] = true;
        await Task.WhenAny(CopyAsync(connection, near, far, stop), CopyAsync(connection, far, near, stop));
        _connections.TryRemove(connection, out _);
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

    private async Task CopyAsync(Connection connection, TcpClient source, TcpClient target, CancellationToken stop)
    {
        var buffer = new byte[8192];
        int read;
        while ((read = await source.GetStream().ReadAsync(buffer, stop)) > 0)
        {
            if (_isCut || connection.IsSilent)
            {
                _dropped.Enqueue(Encoding.Latin1.GetString(buffer, 0, read));
            }
            else
            {
                await Task.Delay(Reserve(read), stop);
                await target.GetStream().WriteAsync(buffer.AsMemory(0, read), stop);
                Interlocked.Add(ref _relayedBytes, read);
                if (target == connection.Near)
                {
                    connection.IsAnswered = true;
                }
            }
        }
    }

    private sealed class Connection(TcpClient near, TcpClient far)
    {
        public TcpClient Near => near;

        public bool IsSilent { get; set; }

        public bool IsAnswered { get; set; }

        /// <summary>Sends FIN to both sides, as the system does for a killed process.</summary>
        public void End()
        {
            try
            {
                near.Client?.Shutdown(SocketShutdown.Send);
                far.Client?.Shutdown(SocketShutdown.Send);
            }
            catch (Exception e) when (e is SocketException or ObjectDisposedException)
            {
                // One side has closed the connection, so the relay closes the other.
            }
        }
    }
}
