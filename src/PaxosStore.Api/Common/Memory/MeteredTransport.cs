using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace PaxosStore.Api.Common;

/// <summary>A transport that charges the received bytes to its connection.</summary>
internal sealed class MeteredTransport(IDuplexPipe inner, ConnectionAccount account) : PipeReader, IDuplexPipe
{
    // The buffer of the current read, and the bytes that the last read left unconsumed.
    private ReadOnlySequence<byte> _buffer;
    private long _unconsumed;

    public PipeReader Input => this;

    public PipeWriter Output => inner.Output;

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
}
