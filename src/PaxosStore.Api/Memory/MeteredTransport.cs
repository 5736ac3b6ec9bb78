using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace PaxosStore.Api;

/// <summary>A transport that charges the received bytes to its connection, and reports that the client reads.</summary>
/// <remarks>
/// The socket reads ahead whether anybody waits for its bytes or not. So this reader always has the next read under
/// way, also during a long request, and charges the read-ahead from the first byte that arrives.
/// </remarks>
internal sealed class MeteredTransport(IDuplexPipe inner, ConnectionAccount account) : PipeReader, IDuplexPipe
{
    // The buffer of the current read, and the bytes that the last read left unconsumed.
    private ReadOnlySequence<byte> _buffer;
    private long _unconsumed;
    private ValueTask<ReadResult>? _next;
    private bool _holdsReadAhead;

    public PipeReader Input => this;

    public PipeWriter Output { get; } = new ProgressWriter(inner.Output, account);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var next = _next ?? ReadAheadAsync();
        _next = null;
        ReadResult result;
        using (cancellationToken.UnsafeRegister(static input => ((PipeReader)input!).CancelPendingRead(), inner.Input))
        {
            result = await next;
        }

        if (result.IsCanceled)
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        Meter(result.Buffer);
        return result;
    }

    public override bool TryRead(out ReadResult result)
    {
        var next = _next ?? ReadAheadAsync();
        if (!next.IsCompleted)
        {
            _next = next;
            result = default;
            return false;
        }

        _next = null;
        result = next.Result;
        Meter(result.Buffer);
        return true;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _unconsumed = _buffer.Slice(consumed).Length;
        _buffer = default;
        inner.Input.AdvanceTo(consumed, examined);
#pragma warning disable CA2012 // The next read consumes it, once.
        _next = ReadAheadAsync();
#pragma warning restore CA2012
    }

    public override void CancelPendingRead() => inner.Input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Input.Complete(exception);

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> ReadAheadAsync()
    {
        var reading = inner.Input.ReadAsync();
        if (!reading.IsCompleted && _holdsReadAhead)
        {
            _holdsReadAhead = false;
            account.Release(ConnectionAccount.ReadAheadBytes);
        }

        var result = await reading;
        if (!_holdsReadAhead && !result.IsCompleted)
        {
            _holdsReadAhead = account.ChargeOrClose(ConnectionAccount.ReadAheadBytes);
        }

        return result;
    }

    private void Meter(ReadOnlySequence<byte> buffer)
    {
        _buffer = buffer;
        account.OnReceived(buffer.Length - _unconsumed);
    }

    private sealed class ProgressWriter(PipeWriter inner, ConnectionAccount account) : PipeWriter
    {
        // The output that proves that a client is reading. Less may be only replies to pings, or may just fill the
        // kernel's socket buffer.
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
