using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;

namespace PaxosStore.Testing.Processes;

/// <summary>Relays TCP connections to a server. It can limit, delay, cut and reset them.</summary>
public sealed class FaultyLink : IDisposable
{
    // Small, so that the relay adds little queue to a slow link.
    private const int ReceiveBufferBytes = 32 << 10;
    private const int ChunkBytes = 8 << 10;

    private static readonly TimeSpan MaxBurst = TimeSpan.FromMilliseconds(20);

    private readonly TcpProxy _proxy;
    private readonly ConcurrentQueue<string> _dropped = new();
    private readonly ConcurrentDictionary<TcpProxy.Connection, ConnectionState> _connections = new();
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Lock _gate = new();
    private volatile TaskCompletionSource? _hold;
    private volatile Uri _server;
    private volatile ConnectionState? _firstHeld;
    private TimeSpan _busyUntil;
    private long _relayedBytes;
    private volatile bool _isCut;

    /// <summary>Starts to relay from a loopback port, by default a free one.</summary>
    public FaultyLink(Uri server, int? port = null)
    {
        _server = server;
        Url = new Uri($"http://127.0.0.1:{port ?? FreePorts.One()}");
        _proxy = new TcpProxy(Url.Port, ServeAsync, ReceiveBufferBytes);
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

    /// <summary>Holds all bytes back for a time. It needs a <see cref="BytesPerSecond"/>.</summary>
    public void Stall(TimeSpan time)
    {
        lock (_gate)
        {
            _busyUntil = _clock.Elapsed + time;
        }
    }

    /// <summary>Closes all connections. New ones succeed.</summary>
    public void Reset()
    {
        foreach (var connection in _connections.Keys)
        {
            connection.Close(reset: false);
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
        foreach (var state in _connections.Values)
        {
            state.IsSilent = true;
        }
    }

    /// <summary>Whether the link has dropped bytes that contain the text.</summary>
    public bool HasDropped(string text) => _dropped.Any(bytes => bytes.Contains(text, StringComparison.Ordinal));

    /// <inheritdoc/>
    public void Dispose() => _proxy.Dispose();

    private async Task ServeAsync(TcpProxy.Connection connection)
    {
        var state = new ConnectionState();
        if (_hold is { Task.IsCompleted: false } hold)
        {
            lock (_gate)
            {
                _firstHeld ??= state;
            }

            await hold.Task.WaitAsync(connection.Closed);
        }

        var server = _server;
        await connection.ConnectAsync(server.Host, server.Port);
        _connections[connection] = state;
        await connection.RelayAsync(ChunkBytes, maxChunks: 1, chunk => ForwardAsync(connection, state, chunk));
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

    private async Task ForwardAsync(TcpProxy.Connection connection, ConnectionState state, TcpProxy.Chunk chunk)
    {
        if (_isCut || state.IsSilent)
        {
            _dropped.Enqueue(Encoding.Latin1.GetString(chunk.Bytes));
            return;
        }

        await Task.Delay(Reserve(chunk.Bytes.Length), connection.Closed);
        await connection.SendAsync(chunk);
        Interlocked.Add(ref _relayedBytes, chunk.Bytes.Length);
        if (chunk.IsAnswer)
        {
            state.IsAnswered = true;
        }
    }

    private sealed class ConnectionState
    {
        public bool IsSilent { get; set; }

        public bool IsAnswered { get; set; }
    }
}
