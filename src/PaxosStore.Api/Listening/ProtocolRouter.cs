using System.Buffers;
using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api;

/// <summary>
/// Accepts connections on one socket and routes each to the HTTP/2 listener if it starts with the HTTP/2 preface. All
/// other connections, including non-HTTP ones, go to the HTTP/1.1 listener. No bytes are consumed. A connection is
/// closed if its protocol cannot be detected in time.
/// </summary>
internal sealed class ProtocolRouter : IAsyncDisposable
{
    /// <summary>The timeout for protocol detection.</summary>
    internal static readonly TimeSpan DetectionTimeout = TimeSpan.FromSeconds(30);

    // The maximum number of connections that wait for Kestrel to accept them.
    private const int MaxBacklog = 512;

    private readonly IConnectionListener _socket;
    private readonly TimeProvider _time;
    private readonly ClientAccounts _accounts;
    private readonly CancellationTokenSource _closed = new();
    private readonly Task _accepting;
    private int _unbound;
    private int _disposed;

    internal ProtocolRouter(IConnectionListener socket, TimeProvider time, ClientAccounts accounts)
    {
        _accounts = accounts;
        _socket = socket;
        _time = time;
        Http2 = new ProtocolListener(this);
        Http1 = new ProtocolListener(this);
        _accepting = AcceptAsync();
    }

    internal ProtocolListener Http2 { get; }

    internal ProtocolListener Http1 { get; }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
        {
            return;
        }

        await UnbindAsync();
        await _accepting;
        await _socket.DisposeAsync();
    }

    private async ValueTask UnbindAsync()
    {
        if (Interlocked.Exchange(ref _unbound, 1) != 0)
        {
            return;
        }

        await _socket.UnbindAsync();
        await _closed.CancelAsync();
    }

    private async Task AcceptAsync()
    {
        Exception? failure = null;
        try
        {
            while (await _socket.AcceptAsync() is { } connection)
            {
                _ = RouteAsync(connection);
            }
        }
#pragma warning disable CA1031 // The web server, which waits for connections, gets the exception and reports it.
        catch (Exception e)
#pragma warning restore CA1031
        {
            failure = e;
        }

        Http2.Complete(failure);
        Http1.Complete(failure);
    }

    private async Task RouteAsync(ConnectionContext connection)
    {
        // Charge the connection's memory during protocol detection, because its regular account opens only afterwards.
        // Otherwise only the limit of open files, which can be a million, would bound the connections that send
        // nothing.
        using var account = new ConnectionAccount(
            _accounts,
            DualStack.Unmap(connection.RemoteEndPoint),
            connection.Abort
        );
        var listener = account.ChargeOrClose(MemoryFactors.ConnectionBytes)
            ? await DetectProtocolAsync(connection)
            : null;
        if (listener is not null && await listener.EnqueueAsync(connection, _closed.Token))
        {
            return;
        }

        connection.Features.Get<ConnectionTable.Place>()?.Dispose();
        connection.Abort();
        await connection.DisposeAsync();
    }

    /// <summary>Returns the listener for the connection, or null if the connection closed or timed out.</summary>
    private async Task<ProtocolListener?> DetectProtocolAsync(ConnectionContext connection)
    {
        var input = connection.Transport.Input;
        using var limit = new CancellationTokenSource(DetectionTimeout, _time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, _closed.Token);
        var examined = 0L;
        try
        {
            while (true)
            {
                var read = await input.ReadAsync(stop.Token);
                var isHttp2 = HttpPreface.Match(read.Buffer);
                var empty = read.Buffer.IsEmpty;
                if (isHttp2 is null && !read.IsCompleted)
                {
                    examined = read.Buffer.Length;
                    input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
                    continue;
                }

                // Do not advance the consumed or examined position, so that the next read returns all bytes
                // immediately.
                input.AdvanceTo(read.Buffer.Start, read.Buffer.GetPosition(examined));
                if (empty)
                {
                    return null;
                }

                return isHttp2 == true ? Http2 : Http1;
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or ConnectionAbortedException)
        {
            return null;
        }
    }

    /// <summary>The listener of one protocol.</summary>
    internal sealed class ProtocolListener(ProtocolRouter router) : IConnectionListener
    {
        private readonly Channel<ConnectionContext> _connections = Channel.CreateBounded<ConnectionContext>(
            new BoundedChannelOptions(MaxBacklog) { SingleReader = true }
        );

        /// <inheritdoc/>
        public EndPoint EndPoint => router._socket.EndPoint;

        /// <inheritdoc/>
        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            while (await _connections.Reader.WaitToReadAsync(cancellationToken))
            {
                if (_connections.Reader.TryRead(out var connection))
                {
                    return connection;
                }
            }

            return null;
        }

        /// <inheritdoc/>
        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => router.UnbindAsync();

        /// <inheritdoc/>
        public async ValueTask DisposeAsync()
        {
            await router.DisposeAsync();
            while (_connections.Reader.TryRead(out var pending))
            {
                pending.Features.Get<ConnectionTable.Place>()?.Dispose();
                pending.Abort();
                await pending.DisposeAsync();
            }
        }

        internal void Complete(Exception? failure) => _connections.Writer.TryComplete(failure);

        /// <summary>Queues a connection for Kestrel. Returns false if the listener is closed.</summary>
        internal async ValueTask<bool> EnqueueAsync(ConnectionContext connection, CancellationToken closed)
        {
            try
            {
                await _connections.Writer.WriteAsync(connection, closed);
                return true;
            }
            catch (Exception e) when (e is ChannelClosedException or OperationCanceledException)
            {
                return false;
            }
        }
    }
}

/// <summary>The bytes that every HTTP/2 connection begins with.</summary>
internal static class HttpPreface
{
    private static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    /// <summary>Returns true for HTTP/2, false for other protocols, or null if more bytes are needed.</summary>
    internal static bool? Match(in ReadOnlySequence<byte> received)
    {
        Span<byte> copy = stackalloc byte[Preface.Length];
        var length = (int)Math.Min(received.Length, Preface.Length);
        received.Slice(0, length).CopyTo(copy);
        if (!Preface.StartsWith(copy[..length]))
        {
            return false;
        }

        return length == Preface.Length ? true : null;
    }
}
