using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;

namespace PaxosStore.Api.Common;

/// <summary>
/// Estimates the memory of one connection for the <see cref="UnauthenticatedBudget"/>: a fixed cost, a cost per running
/// request, and all bytes received since the last running request ended.
/// </summary>
internal sealed class ConnectionAccount(UnauthenticatedBudget budget, ConnectionContext connection, long openedAt)
{
    public const int ConnectionBytes = 16 << 10;

    private const int RequestBytes = 8 << 10;

    private long _received;
    private long _requests;
    private volatile bool _isReleased;

    public long OpenedAt => openedAt;

    public EndPoint? RemoteEndPoint => connection.RemoteEndPoint;

    public bool IsCharged => !_isReleased && budget.Applies;

    public long Bytes =>
        _isReleased
            ? 0
            : ConnectionBytes + (Volatile.Read(ref _requests) * RequestBytes) + Volatile.Read(ref _received);

    public void Received(long bytes)
    {
        Interlocked.Add(ref _received, bytes);
        Update();
    }

    public void BeginRequest()
    {
        Interlocked.Increment(ref _requests);
        Update();
    }

    public void EndRequest()
    {
        if (Interlocked.Decrement(ref _requests) == 0)
        {
            Volatile.Write(ref _received, 0);
        }

        Update();
    }

    /// <summary>Removes the connection from the budget, because it has signed in or ended.</summary>
    public void Release()
    {
        if (!_isReleased)
        {
            _isReleased = true;
            budget.Update(this);
        }
    }

    public void Abort()
    {
        Release();
        connection.Abort(new ConnectionAbortedException("Connections that have not signed in use too much memory."));
    }

    private void Update()
    {
        if (IsCharged)
        {
            budget.Update(this);
        }
    }
}

/// <summary>A transport that reports the received bytes to an account.</summary>
internal sealed class MeteredTransport(IDuplexPipe inner, ConnectionAccount account) : PipeReader, IDuplexPipe
{
    // The buffer of the current read if it is metered, and the bytes that the last read left unconsumed.
    private ReadOnlySequence<byte>? _buffer;
    private long _unconsumed;

    public PipeReader Input => this;

    public PipeWriter Output => inner.Output;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        account.IsCharged ? ReadMeteredAsync(cancellationToken) : inner.Input.ReadAsync(cancellationToken);

    public override bool TryRead(out ReadResult result)
    {
        var hasResult = inner.Input.TryRead(out result);
        if (hasResult && account.IsCharged)
        {
            Meter(result.Buffer);
        }

        return hasResult;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        _unconsumed = _buffer?.Slice(consumed).Length ?? 0;
        _buffer = null;
        inner.Input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => inner.Input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Input.Complete(exception);

    private async ValueTask<ReadResult> ReadMeteredAsync(CancellationToken cancellationToken)
    {
        var result = await inner.Input.ReadAsync(cancellationToken);
        Meter(result.Buffer);
        return result;
    }

    private void Meter(ReadOnlySequence<byte> buffer)
    {
        _buffer = buffer;
        account.Received(buffer.Length - _unconsumed);
    }
}
