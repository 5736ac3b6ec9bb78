using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;

namespace PaxosStore.Api;

/// <summary>
/// The transport below TLS. It receives the peer's first record before it asks for one of the <see cref="Places"/>,
/// so that a peer who sends nothing, or half of its ClientHello, is in nobody's way.
/// </summary>
internal sealed class HandshakeTransport(IDuplexPipe inner, ConnectionAccount account) : PipeReader, IDuplexPipe
{
    // RFC 8446, section 5.1.
    private const byte HandshakeRecord = 22;
    private const int HeaderBytes = 5;
    private const int MaxRecordBytes = 16 << 10;

    // The input that was received ahead, and that TLS has not read yet.
    private ReadOnlySequence<byte> _received;
    private long _chargedBytes;
    private Places.Ticket? _ticket;
    private volatile bool _waitsForPeer;

    public PipeReader Input => this;

    public PipeWriter Output => inner.Output;

    /// <summary>Waits until the handshake may begin. Returns false if the connection must end instead.</summary>
    /// <param name="timeout">The time for the peer's first record. The wait for a place has no limit.</param>
    /// <param name="closed">Signals that the connection has closed.</param>
    public async Task<bool> BeginAsync(TimeSpan timeout, CancellationToken closed)
    {
        account.IsConnecting = true;
        try
        {
            if (!await ReceiveRecordAsync(timeout))
            {
                return false;
            }

            _ticket = new Places.Ticket(
                new Flow(account.RemoteAddress, "handshake"),
                () => _waitsForPeer,
                _ => Evict()
            );
            await account.Member.Handshakes.EnterAsync(_ticket).WaitAsync(closed);
            await TakeTurnAsync();
            return account.ChargeTls();
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            // The peer has left, or has not sent its record in time.
            return false;
        }
    }

    /// <summary>Gives up the place, after the handshake has succeeded or failed. A second call does nothing.</summary>
    public void End()
    {
        if (_ticket is { } ticket)
        {
            _ticket = null;
            account.IsConnecting = false;
            account.Release(_chargedBytes);
            account.Member.Handshakes.Leave(ticket);
        }
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (!_received.IsEmpty)
        {
            return new(new ReadResult(_received, isCanceled: false, isCompleted: false));
        }

        var reading = inner.Input.ReadAsync(cancellationToken);
        return _ticket is null || reading.IsCompleted ? reading : WaitForPeerAsync(reading);
    }

    public override bool TryRead(out ReadResult result)
    {
        result = new ReadResult(_received, isCanceled: false, isCompleted: false);
        return !_received.IsEmpty || inner.Input.TryRead(out result);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (_received.IsEmpty)
        {
            inner.Input.AdvanceTo(consumed, examined);
        }
        else
        {
            _received = _received.Slice(consumed) is { IsEmpty: false } rest ? rest : default;
        }
    }

    public override void CancelPendingRead() => inner.Input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Input.Complete(exception);

    /// <summary>Returns the bytes to wait for. Another protocol goes to TLS at once, which refuses it.</summary>
    private static int GetRecordBytes(ReadOnlySequence<byte> input)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        return new SequenceReader<byte>(input).TryCopyTo(header) && header[0] == HandshakeRecord
            ? HeaderBytes + Math.Min((int)BinaryPrimitives.ReadUInt16BigEndian(header[3..]), MaxRecordBytes)
            : HeaderBytes;
    }

    private async Task<bool> ReceiveRecordAsync(TimeSpan timeout)
    {
        using var limit = new CancellationTokenSource(timeout);
        account.OnWaitingForClient(true);
        while (true)
        {
            var read = await inner.Input.ReadAsync(limit.Token);
            var input = read.Buffer;
            var isOpen = account.ChargeOrClose(input.Length - _chargedBytes);
            _chargedBytes = input.Length;
            if (isOpen && input.Length >= GetRecordBytes(input))
            {
                // Input that stayed in the socket's buffer would be charged as a full read-ahead during the wait.
                _received = new ReadOnlySequence<byte>(input.ToArray());
                inner.Input.AdvanceTo(input.End);
                account.OnWaitingForClient(false);
                return true;
            }

            inner.Input.AdvanceTo(input.Start, input.End);
            if (!isOpen || read.IsCompleted)
            {
                return false;
            }
        }
    }

    private async ValueTask<ReadResult> WaitForPeerAsync(ValueTask<ReadResult> reading)
    {
        _waitsForPeer = true;
        var read = await reading;
        _waitsForPeer = false;
        await TakeTurnAsync();
        return read;
    }

    /// <summary>
    /// Lets only a few handshakes into the thread pool's queue. Each computes for milliseconds, and every step of a
    /// connected client's renewal would otherwise wait behind all of them.
    /// </summary>
    private async Task TakeTurnAsync()
    {
        await account.Member.HandshakeTurns.WaitAsync();
        await Task.Yield();
        account.Member.HandshakeTurns.Release();
    }

    private void Evict()
    {
        account.Refusals.HandshakeStalled(account.Remote);
        account.Abort();
    }
}
