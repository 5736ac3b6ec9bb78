using System.Buffers;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Net.Security;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace PaxosStore.Api;

/// <summary>Makes a port accept the HTTP/1 requests that Go's server accepts.</summary>
public static class RequestRepairExtensions
{
    /// <summary>Passes the port's HTTP/1 connections through a <see cref="RequestRepair"/>. Add TLS first.</summary>
    public static void UseRequestRepair(this ListenOptions port)
    {
        ArgumentNullException.ThrowIfNull(port);
        port.Use(next => connection => IsHttp2(connection) ? next(connection) : ServeAsync(connection, next));
    }

    private static bool IsHttp2(ConnectionContext connection) =>
        connection.Features.Get<ITlsApplicationProtocolFeature>() is { } tls
        && tls.ApplicationProtocol.Span.SequenceEqual(SslApplicationProtocol.Http2.Protocol.Span);

    private static async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var transport = connection.Transport;
        var features = connection.Features;
        var memory = features.Get<ConnectionAccount>() ?? features.Get<IConnectionMemory>();
        var repaired = new RepairedTransport(transport, features.Get<IMemoryPoolFeature>()?.MemoryPool, memory);
        features.Set(repaired);
        connection.Transport = repaired;
        try
        {
            await HalfClose.ServeAsync(connection, repaired, next);
        }
        finally
        {
            connection.Transport = transport;
            repaired.ReleaseBuffer();
        }
    }
}

/// <summary>
/// A transport whose input has passed a <see cref="RequestRepair"/>. It reads only when its reader has examined all
/// earlier input, so backpressure reaches the client. It charges all input as headers or trailers that it does not know
/// to be a body, because the web server turns each line into strings long before a request could pay for them.
/// </summary>
internal sealed class RepairedTransport(IDuplexPipe inner, MemoryPool<byte>? pool, IConnectionMemory? memory)
    : PipeReader,
        IDuplexPipe
{
    private const int MaxHeadBytes = HttpServer.MaxRequestLineBytes + ConnectionAccount.MaxHeaderBytes;
    private const int RequestsPerTurn = 8;

    private readonly RequestRepair _repair = new();
    private readonly Pipe _buffer = new(new PipeOptions(pool, pauseWriterThreshold: 0, resumeWriterThreshold: 0));

    // Counts the bytes since the start of the last request that may be headers.
    private long _headBytes;
    private int _requestsWithoutWait;
    private volatile bool _isUpgraded;

    public PipeReader Input => this;

    public PipeWriter Output => inner.Output;

    /// <summary>Gets the <see cref="Stopwatch"/> timestamp of the latest input, or null before the first.</summary>
    public long? ReceivedAt { get; private set; }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ReadResult result;
        while (!_buffer.Reader.TryRead(out result))
        {
            var reading = inner.Input.ReadAsync(cancellationToken);
            if (!reading.IsCompleted)
            {
                _requestsWithoutWait = 0;
            }

            Take(await reading);
        }

        return result;
    }

    public override bool TryRead(out ReadResult result)
    {
        if (_buffer.Reader.TryRead(out result))
        {
            return true;
        }

        if (!inner.Input.TryRead(out var received))
        {
            return false;
        }

        Take(received);
        return _buffer.Reader.TryRead(out result);
    }

    public override void AdvanceTo(SequencePosition consumed) => _buffer.Reader.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _buffer.Reader.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => inner.Input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Input.Complete(exception);

    /// <summary>Reports that a request begins, so that the web server has dropped the headers before it.</summary>
    public void OnRequest(HttpContext http)
    {
        _headBytes = 0;
        if (http.Request.Headers.Upgrade.Count > 0)
        {
            ObserveUpgrade(http.Response);
        }
    }

    /// <summary>Counts a request, and returns whether the connection must wait for its next turn first.</summary>
    /// <remarks>
    /// The web server answers pipelined requests one after the other on one thread, for as long as none of them waits.
    /// Each is cheap, so no flow becomes slow. But a thousand such connections keep the thread pool busy for seconds,
    /// and a lease renewal waits behind them at each of its steps.
    /// </remarks>
    public bool EndsTurn() => ++_requestsWithoutWait % RequestsPerTurn == 0;

    /// <summary>Returns the buffer's blocks to the pool, once nobody reads.</summary>
    public void ReleaseBuffer()
    {
        _buffer.Writer.Complete();
        _buffer.Reader.Complete();
    }

    /// <summary>The messages of a WebSocket would otherwise add up to the largest headers.</summary>
    private void ObserveUpgrade(HttpResponse response) =>
        response.OnStarting(() =>
        {
            _isUpgraded = response.StatusCode == StatusCodes.Status101SwitchingProtocols;
            return Task.CompletedTask;
        });

    private void Take(ReadResult received)
    {
        var hasInput = !received.Buffer.IsEmpty;
        if (hasInput)
        {
            ReceivedAt = Stopwatch.GetTimestamp();
        }

        var bodyBytes = _repair.BodyBytes;
        foreach (var segment in received.Buffer)
        {
            _repair.Copy(segment.Span, _buffer.Writer);
        }

        inner.Input.AdvanceTo(received.Buffer.End);
        _headBytes += _buffer.Writer.UnflushedBytes - (_repair.BodyBytes - bodyBytes);
        if (!_isUpgraded && memory?.ChargeHeaders(Math.Min(_headBytes, MaxHeadBytes)) == false)
        {
            throw new ConnectionAbortedException("The server has no memory for the headers of this connection.");
        }

        if (received.IsCanceled)
        {
            _buffer.Reader.CancelPendingRead();
        }

        // Report the end in a read of its own. The web server takes a body that comes with the end for a truncated one.
        if (received.IsCompleted && !hasInput)
        {
            _buffer.Writer.Complete();
            return;
        }

        // The buffer never pauses its writer, so the flush has ended when it returns.
        _ = _buffer.Writer.FlushAsync().AsTask();
    }
}
