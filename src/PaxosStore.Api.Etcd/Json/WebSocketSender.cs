using System.Buffers;
using System.Net.WebSockets;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>
/// Sends each line as one frame, as etcd does, because clients such as Vitastor parse each frame on its own. A line
/// that is too large to hold leaves in fragments, so that a slow client slows its writer down.
/// </summary>
internal sealed class WebSocketSender(WebSocket socket, RequestAccount account, CancellationToken aborted) : IDisposable
{
    private const int MaxFrameBytes = 8 << 20;

    // The fixed charge of the request covers a frame of this size.
    private const int UnchargedBytes = 4 << 10;

    private long _heldBytes;
    private long _chargedBytes;
    private bool _isFragmented;

    /// <summary>Sends what it can, and returns where the text of the next call must start.</summary>
    public async ValueTask<SequencePosition> SendAsync(ReadOnlySequence<byte> text, bool isLast)
    {
        while (text.Slice(_heldBytes).PositionOf((byte)'\n') is { } end)
        {
            await SendPartAsync(text.Slice(0, end), endsLine: true);
            text = text.Slice(text.GetPosition(1, end));
        }

        if (!isLast && TryHold(text.Length, copies: 1))
        {
            _heldBytes = text.Length;
            return text.Start;
        }

        if (!text.IsEmpty || (isLast && _isFragmented))
        {
            await SendPartAsync(text, endsLine: isLast);
        }

        return text.End;
    }

    public void Dispose() => Release();

    private bool TryHold(long bytes, int copies)
    {
        if (_isFragmented || bytes > Math.Min(MaxFrameBytes, account.Connection.Account.CapacityBytes / 16))
        {
            return false;
        }

        var more = bytes <= UnchargedBytes ? 0 : (copies * bytes) - _chargedBytes;
        if (more > 0 && !account.Memory.TryCharge(more))
        {
            return false;
        }

        _chargedBytes += more;
        return true;
    }

    private async ValueTask SendPartAsync(ReadOnlySequence<byte> text, bool endsLine)
    {
        if (endsLine && TryHold(text.Length, MemoryFactors.PerFrameByte) && !text.IsSingleSegment)
        {
            text = new ReadOnlySequence<byte>(text.ToArray());
        }

        // The writer may have finished its reply, and a client that does not read must still count as stalled.
        var waiting = _chargedBytes > 0 ? account.Connection : null;
        waiting?.OnWaiting(true);
        waiting?.OnWaitingForClient(true);
        try
        {
            await SendSegmentsAsync(text, endsLine);
        }
        finally
        {
            waiting?.OnWaiting(false);
            waiting?.OnWaitingForClient(false);
        }

        _isFragmented = !endsLine;
        Release();
    }

    private async ValueTask SendSegmentsAsync(ReadOnlySequence<byte> text, bool endsLine)
    {
        // An empty sequence may have no segment at all, and the message still needs its final frame.
        var pending = ReadOnlyMemory<byte>.Empty;
        foreach (var segment in text)
        {
            if (!pending.IsEmpty)
            {
                await socket.SendAsync(pending, WebSocketMessageType.Text, endOfMessage: false, aborted);
            }

            pending = segment;
        }

        await socket.SendAsync(pending, WebSocketMessageType.Text, endsLine, aborted);
    }

    private void Release()
    {
        if (_chargedBytes > 0)
        {
            account.Memory.Release(_chargedBytes);
        }

        _chargedBytes = 0;
        _heldBytes = 0;
    }
}
