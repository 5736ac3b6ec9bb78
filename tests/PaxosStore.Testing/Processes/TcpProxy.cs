using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// Accepts connections on a loopback port and relays their bytes. Its owner supplies the faults: it decides whether a
/// connection reaches the server, and when each chunk of bytes goes on. Disposal closes all connections.
/// </summary>
internal sealed class TcpProxy : IDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly TcpListener _listener;

    /// <summary>Runs <paramref name="serve"/> for each connection, and closes the connection afterwards.</summary>
    public TcpProxy(int port, Func<Connection, Task> serve, int? receiveBufferBytes = null)
    {
        _listener = new TcpListener(IPAddress.Loopback, port);
        if (receiveBufferBytes is { } bytes)
        {
            _listener.Server.ReceiveBufferSize = bytes;
        }

        _listener.Start();
        var stop = _stop.Token;
        _ = Task.Run(() => UntilClosedAsync(AcceptAsync(serve, stop)));
    }

    public void Dispose()
    {
        _stop.Cancel();
        _listener.Dispose();
        _stop.Dispose();
    }

    private static async Task UntilClosedAsync(Task work)
    {
        try
        {
            await work;
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // One side is down or has closed the connection, or the proxy has stopped.
        }
    }

    private async Task AcceptAsync(Func<Connection, Task> serve, CancellationToken stop)
    {
        while (true)
        {
            var client = await _listener.AcceptSocketAsync(stop);
            _ = Task.Run(() => ServeAsync(client), CancellationToken.None);
        }

        async Task ServeAsync(Socket client)
        {
            using var connection = new Connection(client);
            using var closeOnStop = stop.Register(connection.Dispose);
            await UntilClosedAsync(serve(connection));
        }
    }

    /// <summary>The bytes of one read. An answer comes from the server. The time is that of the stopwatch.</summary>
    internal sealed record Chunk(byte[] Bytes, bool IsAnswer, long ReceivedAt);

    /// <summary>A client's connection to the proxy, and its continuation to the server.</summary>
    internal sealed class Connection(Socket client) : IDisposable
    {
        private readonly Socket _server = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        private readonly CancellationTokenSource _closed = new();
        private bool _isClosed;

        public int ClientPort => ((IPEndPoint)client.RemoteEndPoint!).Port;

        public CancellationToken Closed => _closed.Token;

        public async Task ConnectAsync(string host, int port)
        {
            client.NoDelay = true;
            await _server.ConnectAsync(host, port, Closed);
        }

        /// <summary>Relays both directions until one side closes the connection.</summary>
        /// <param name="chunkBytes">The size of the largest chunk.</param>
        /// <param name="maxChunks">How many chunks of one direction the proxy holds before it stops reading.</param>
        /// <param name="forward">
        /// Gets the chunks of each direction one after the other. It calls <see cref="SendAsync"/> or drops the chunk.
        /// </param>
        public async Task RelayAsync(int chunkBytes, int maxChunks, Func<Chunk, Task> forward)
        {
            await Task.WhenAny(CopyAsync(client), CopyAsync(_server));

            async Task CopyAsync(Socket source)
            {
                var held = new Queue<Task>();
                await UntilClosedAsync(ReadAsync(source, held));

                // The sender has closed the connection, or has died. Deliver the bytes that the proxy still delays,
                // as a real network delivers the packets that are under way.
                await Task.WhenAll(held);
            }

            async Task ReadAsync(Socket source, Queue<Task> held)
            {
                var buffer = new byte[chunkBytes];
                var previous = Task.CompletedTask;
                while (await source.ReceiveAsync(buffer, Closed) is var count and > 0)
                {
                    var chunk = new Chunk(buffer[..count], source == _server, Stopwatch.GetTimestamp());
                    previous = ForwardAfterAsync(previous, chunk);
                    held.Enqueue(previous);
                    if (held.Count == maxChunks)
                    {
                        await held.Dequeue();
                    }
                }
            }

            async Task ForwardAfterAsync(Task previous, Chunk chunk)
            {
                await previous;
                await UntilClosedAsync(_isClosed ? Task.CompletedTask : forward(chunk));
            }
        }

        public async Task SendAsync(Chunk chunk)
        {
            try
            {
                await (chunk.IsAnswer ? client : _server).SendAsync(chunk.Bytes, Closed);
            }
            catch (SocketException)
            {
                Close(reset: false);
                throw;
            }
        }

        /// <summary>Sends FIN to both sides, as the system does for a killed process.</summary>
        public void End()
        {
            foreach (var socket in (Socket[])[client, _server])
            {
                try
                {
                    socket.Shutdown(SocketShutdown.Send);
                }
                catch (Exception e) when (e is SocketException or ObjectDisposedException)
                {
                    // This side is not connected.
                }
            }
        }

        /// <summary>Closes both sides. A reset discards in-flight data and causes a socket error on both.</summary>
        public void Close(bool reset)
        {
            if (Interlocked.Exchange(ref _isClosed, true))
            {
                return;
            }

            _closed.Cancel();
            if (!reset)
            {
                End();
            }

            client.Close(reset ? 0 : Timeout.Infinite);
            _server.Close(reset ? 0 : Timeout.Infinite);
            _closed.Dispose();
        }

        public void Dispose() => Close(reset: false);
    }
}
