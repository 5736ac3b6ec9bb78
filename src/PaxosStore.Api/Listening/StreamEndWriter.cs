using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace PaxosStore.Api;

/// <summary>
/// The output of an HTTP/2 connection. It tells the ledger when the last frame of a stream leaves, for which the web
/// server has no event.
/// </summary>
internal sealed class StreamEndWriter(PipeWriter inner, StreamLedger ledger) : PipeWriter
{
    private readonly FrameCursor _frame = new();
    private Memory<byte> _buffer;

    public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

    public override long UnflushedBytes => inner.UnflushedBytes;

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        // The web server gives no hint when it fills a block in the middle of a frame, but the frame's header does.
        var needsLargeBlock = sizeHint == 0 && _buffer.IsEmpty && _frame.RemainingBytes > BlockPool.SmallBlockBytes;
        return _buffer = inner.GetMemory(needsLargeBlock ? BlockPool.LargeBlockBytes : sizeHint);
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        ReadOnlySpan<byte> written = _buffer.Span[..bytes];
        _buffer = _buffer[bytes..];
        while (!written.IsEmpty)
        {
            if (_frame.IsInPayload)
            {
                _frame.ReadPayload(ref written);
            }
            else if (_frame.ReadHeader(ref written) && _frame.EndsStream)
            {
                ledger.OnClosed(_frame.StreamId);
            }
        }

        inner.Advance(bytes);
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        // An idle connection must not keep a block alive that the pool has dropped.
        _buffer = default;
        var flushing = inner.FlushAsync(cancellationToken);
        return flushing.IsCompleted ? flushing : WaitAsync(flushing);
    }

    public override void CancelPendingFlush() => inner.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<FlushResult> WaitAsync(ValueTask<FlushResult> flushing)
    {
        ledger.OnBlocked(true);
        try
        {
            return await flushing;
        }
        finally
        {
            ledger.OnBlocked(false);
        }
    }
}
