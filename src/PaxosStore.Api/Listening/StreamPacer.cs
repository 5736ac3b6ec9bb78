using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api;

/// <summary>
/// Passes the input of an HTTP/2 connection to the web server a few new streams at a time, and charges them first. The
/// web server allocates each stream and queues it on the thread pool, and one packet can open thousands. After each
/// slice of opened or reset streams, the connection waits for its turn, so that this queue stays short.
/// </summary>
/// <remarks>The slices of a connection start small, so that many short connections take turns too.</remarks>
internal sealed class StreamPacer(IDuplexPipe inner, ConnectionAccount account, ConnectionContext connection)
    : PipeReader,
        IDuplexPipe
{
    private const int FirstStreamsPerSlice = 2;
    private const int MaxStreamsPerSlice = 32;

    private const int MaxHeaderBytesWithoutTurn = 128 << 10;

    // RFC 9113, section 3.4.
    private const int PrefaceBytes = 24;

    private readonly StreamLedger _ledger = account.Streams;
    private readonly FrameCursor _frame = new();
    private readonly HpackMeter _fields = new();
    private ReadOnlySequence<byte> _slice;
    private long _unconsumedBytes;
    private long _sliceHeaderBytes;
    private int _prefaceBytes = PrefaceBytes;
    private int _streamsPerSlice = FirstStreamsPerSlice;
    private int _streams;
    private volatile bool _isRewound;

    public PipeReader Input => this;

    public PipeWriter Output { get; } = new StreamEndWriter(inner.Output, account.Streams);

    /// <summary>Serves an HTTP/2 connection whose input is in plaintext.</summary>
    public static async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var transport = connection.Transport;
        if (connection.Features.Get<ConnectionAccount>() is { } account)
        {
            var pacer = new StreamPacer(transport, account, connection);
            var heartbeat = connection.Features.GetRequiredFeature<IConnectionHeartbeatFeature>();
            heartbeat.OnHeartbeat(static ledger => ((StreamLedger)ledger).OnHeartbeat(), account.Streams);
            if (PrefaceHold.Find(connection) is { } hold)
            {
                await PrefaceHold.WaitAsync(connection, hold);
                pacer.Rewind();
            }

            connection.Transport = pacer;
        }

        try
        {
            await next(connection);
        }
        finally
        {
            connection.Transport = transport;
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        var reading = inner.Input.ReadAsync(cancellationToken);
        if (!reading.IsCompleted)
        {
            _streams = 0;
        }
        else if (_streams >= _streamsPerSlice)
        {
            _streams = 0;
            _streamsPerSlice = Math.Min(2 * _streamsPerSlice, MaxStreamsPerSlice);
            await WaitForTurnAsync();
        }

        // Header compression lets 3 KB of input decode to a megabyte. Decoding that for 1,000 connections would block
        // the thread pool for seconds, so such input waits for a turn too. In a flood, the memory limit closes most of
        // these connections while they wait, and their headers are never decoded.
        var slice = Cut(await reading);
        if (_sliceHeaderBytes > MaxHeaderBytesWithoutTurn)
        {
            await WaitForTurnAsync();
        }

        return slice;
    }

    public override bool TryRead(out ReadResult result)
    {
        result = default;
        if (_streams >= _streamsPerSlice || !inner.Input.TryRead(out var received))
        {
            return false;
        }

        result = Cut(received);
        return true;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _unconsumedBytes = _slice.Slice(consumed).Length;
        _slice = default;
        inner.Input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead()
    {
        _isRewound = false;
        inner.Input.CancelPendingRead();
    }

    public override void Complete(Exception? exception = null) => inner.Input.Complete(exception);

    /// <summary>
    /// Makes a read return the examined input without new bytes, which only a canceled read does. The web server would
    /// take that for the end of the connection, so it sees no cancellation but its own.
    /// </summary>
    private void Rewind()
    {
        _isRewound = true;
        inner.Input.CancelPendingRead();
    }

    /// <summary>A closed connection does not wait, because its streams keep their memory until it ends.</summary>
    private async Task WaitForTurnAsync()
    {
        try
        {
            await account.WaitForTurnAsync(connection.ConnectionClosed);
        }
        catch (OperationCanceledException e)
        {
            throw new ConnectionAbortedException("The connection closed before its streams had their turn.", e);
        }

        // Check now whether the client has left. The transport would report that only after all buffered input, so the
        // member would first serve thousands of requests whose replies nobody reads.
        if (!account.IsOpen || connection.IsBroken())
        {
            throw new ConnectionAbortedException("The client left before its streams had their turn.");
        }
    }

    /// <summary>Follows the frames, and ends the input where the slice has its streams.</summary>
    private ReadResult Cut(ReadResult result)
    {
        _sliceHeaderBytes = 0;
        var length = _unconsumedBytes;
        foreach (var segment in result.Buffer.Slice(length))
        {
            length += Follow(segment.Span);
        }

        if (!account.IsOpen || !account.ChargeHeaders(_fields.LongestText) || !_ledger.Charge())
        {
            throw new ConnectionAbortedException("The member has no memory for the streams of this connection.");
        }

        _slice = result.Buffer.Slice(0, length);
        return new ReadResult(
            _slice,
            result.IsCanceled && !_isRewound,
            result.IsCompleted && length == result.Buffer.Length
        );
    }

    /// <summary>Reports frames to the ledger. Returns how many bytes belong to the slice.</summary>
    private int Follow(ReadOnlySpan<byte> input)
    {
        var rest = input[Math.Min(_prefaceBytes, input.Length)..];
        _prefaceBytes -= input.Length - rest.Length;
        while (!rest.IsEmpty && (_frame.IsInPayload || _streams < _streamsPerSlice))
        {
            if (_frame.IsInPayload)
            {
                if (_frame.ReadPayload(ref rest) is { IsEmpty: false } encoded)
                {
                    var headerBytes = _fields.Measure(encoded);
                    _sliceHeaderBytes += headerBytes;
                    _ledger.OnInput(_frame.StreamId, headerBytes, bodyBytes: 0);
                }
            }
            else if (_frame.ReadHeader(ref rest))
            {
                BeginFrame();
            }
        }

        return input.Length - rest.Length;
    }

    private void BeginFrame()
    {
        switch (_frame.Type)
        {
            case FrameType.Headers:
                _streams++;
                _ledger.OnHeadersFrame(_frame.StreamId);
                break;
            case FrameType.Reset:
                _streams++;
                _ledger.OnClosed(_frame.StreamId);
                break;
            case FrameType.Data:
                _ledger.OnInput(_frame.StreamId, headerBytes: 0, _frame.Length);
                break;
        }
    }
}
