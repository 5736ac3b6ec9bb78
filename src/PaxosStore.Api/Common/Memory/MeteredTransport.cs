using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace PaxosStore.Api.Common;

/// <summary>A transport that charges the received bytes to its connection, and reports that the client reads.</summary>
internal sealed class MeteredTransport(IDuplexPipe inner, ConnectionAccount account) : PipeReader, IDuplexPipe
{
    // The buffer of the current read, and the bytes that the last read left unconsumed.
    private ReadOnlySequence<byte> _buffer;
    private long _unconsumed;

    public PipeReader Input => this;

    public PipeWriter Output { get; } = new ProgressWriter(inner.Output, account);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        var result = await inner.Input.ReadAsync(cancellationToken);
        Meter(result.Buffer);
        return result;
    }

    public override bool TryRead(out ReadResult result)
    {
        var hasResult = inner.Input.TryRead(out result);
        if (hasResult)
        {
            Meter(result.Buffer);
        }

        return hasResult;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _unconsumed = _buffer.Slice(consumed).Length;
        _buffer = default;
        inner.Input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => inner.Input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Input.Complete(exception);

    private void Meter(ReadOnlySequence<byte> buffer)
    {
        _buffer = buffer;
        account.OnReceived(buffer.Length - _unconsumed);
    }

    private sealed class ProgressWriter(PipeWriter inner, ConnectionAccount account) : PipeWriter
    {
        // Less than this may be only pings, or fit into the system's buffers.
        private const int ProgressBytes = 64 << 10;

        private long _writtenBytes;

        public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

        public override long UnflushedBytes => inner.UnflushedBytes;

        /// <summary>A writer waits for its flush, so more bytes show that the client has taken earlier ones.</summary>
        public override void Advance(int bytes)
        {
            inner.Advance(bytes);
            _writtenBytes += bytes;
            if (_writtenBytes >= ProgressBytes)
            {
                _writtenBytes = 0;
                account.OnSent();
            }
        }

        public override Memory<byte> GetMemory(int sizeHint = 0) => inner.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => inner.GetSpan(sizeHint);

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) =>
            inner.FlushAsync(cancellationToken);

        public override void CancelPendingFlush() => inner.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);
    }
}
