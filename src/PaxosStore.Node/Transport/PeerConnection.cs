using System.Buffers.Binary;
using System.Net.Sockets;
using Akka.Actor;
using Akka.Remote.Transport;
using Google.Protobuf;

namespace PaxosStore.Node.Transport;

/// <summary>
/// A framed connection to a peer. The sending thread writes to the socket directly, and its next write includes
/// messages that other threads queued meanwhile. A dedicated thread reads, so each message wakes only one thread.
/// </summary>
internal sealed class PeerConnection : AssociationHandle
{
    /// <summary>The maximum frame size in bytes.</summary>
    public const int MaxFrameBytes = 8 << 20;

    /// <summary>The maximum message size in bytes: the largest client request, with room for its batch.</summary>
    public const int MaxMessageBytes = 40 << 20;

    private const int LengthBytes = 4;

    // These bits of a frame's length mark the pieces of a large message.
    private const int PieceFlag = 1 << 30;
    private const int LastPieceFlag = 1 << 29;

    // The maximum number of bytes queued for a slow peer. Akka.Remote buffers further messages briefly, then drops
    // them.
    private const int MaxWaitingBytes = 16 << 20;

    // A socket polls as writable when at least a third of its buffer is free. A write of MaxInlineWriteBytes fits in
    // that space, so it never blocks.
    private const int SocketBufferBytes = 4 << 20;
    private const int MaxInlineWriteBytes = 64 << 10;

    // Buffers start small, because anyone can connect, and large ones are released after use.
    private const int SmallBufferBytes = 4 << 10;
    private const int LargeBufferBytes = 256 << 10;
    private const int StackBytes = 256 << 10;

    private readonly Socket _socket;
    private readonly Stream _stream;
    private readonly Action<PeerConnection> _closed;
    private readonly Lock _gate = new();
    private readonly BulkQueue _bulk = new();
    private List<byte[]> _receivedPieces = [];
    private int _receivedBytes;
    private byte[] _waiting = [];
    private byte[] _written = [];
    private int _length;
    private bool _writing;
    private bool _open = true;

    public PeerConnection(Socket socket, Stream stream, Address local, Address remote, Action<PeerConnection> closed)
        : base(local, remote)
    {
        _socket = socket;
        _stream = stream;
        _closed = closed;
        socket.NoDelay = true;
        socket.SendBufferSize = SocketBufferBytes;
        ReadHandlerSource = new TaskCompletionSource<IHandleEventListener>(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        ReadHandlerSource.Task.ContinueWith(
            listener =>
                new Thread(() => Read(listener.Result), StackBytes)
                {
                    IsBackground = true,
                    Name = "peer",
                }.UnsafeStart(),
            CancellationToken.None,
            TaskContinuationOptions.OnlyOnRanToCompletion,
            TaskScheduler.Default
        );
    }

    /// <summary>Gets or sets the receiver of the messages that the peer sends with <see cref="WriteBulk"/>.</summary>
    public Action<IReadOnlyList<byte[]>>? BulkReceived { get; set; }

    /// <summary>Gets or sets a check of the first received message. The connection ends if it returns false.</summary>
    public Func<byte[], bool>? AcceptsFirstMessage { get; set; }

    /// <summary>Sends a message. Returns false if the queue is full or the connection is closed.</summary>
    public override bool Write(ByteString payload) => Enqueue(payload, isBulk: false);

    /// <summary>Sends a large message in pieces, between the other messages.</summary>
    public void WriteBulk(ByteString payload) => Enqueue(payload, isBulk: true);

    private bool Enqueue(ByteString payload, bool isBulk)
    {
        lock (_gate)
        {
            if (!_open || (!isBulk && _length + LengthBytes + payload.Length > MaxWaitingBytes))
            {
                return false;
            }

            if (isBulk)
            {
                _bulk.Add(payload);
            }
            else
            {
                AppendFrame(payload.Span, flags: 0);
            }

            if (_writing)
            {
                return true;
            }

            _writing = true;
        }

        WriteInline();
        return true;
    }

    [Obsolete("Akka.Remote still calls it.")]
    public override void Disassociate() => Close();

    /// <summary>Ends the connection. The reading thread then informs Akka.Remote.</summary>
    public void Close()
    {
        lock (_gate)
        {
            if (!_open)
            {
                return;
            }

            _open = false;
            _bulk.Clear();
        }

        _stream.Dispose();
        _closed(this);
    }

    private void AppendFrame(ReadOnlySpan<byte> payload, int flags)
    {
        var end = _length + LengthBytes + payload.Length;
        if (end > _waiting.Length)
        {
            Array.Resize(ref _waiting, Math.Max(Math.Max(end, SmallBufferBytes), _waiting.Length * 2));
        }

        BinaryPrimitives.WriteInt32LittleEndian(_waiting.AsSpan(_length), payload.Length | flags);
        payload.CopyTo(_waiting.AsSpan(_length + LengthBytes));
        _length = end;
    }

    private void WriteInline()
    {
        try
        {
            while (Take() is { IsEmpty: false } bytes)
            {
                if (bytes.Length > MaxInlineWriteBytes || !_socket.Poll(0, SelectMode.SelectWrite))
                {
                    _ = WriteLaterAsync(bytes);
                    return;
                }

                _stream.Write(bytes.Span);
            }
        }
        catch (Exception e) when (IsConnectionError(e))
        {
            Close();
        }
    }

    private async Task WriteLaterAsync(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            for (; !bytes.IsEmpty; bytes = Take())
            {
                await _stream.WriteAsync(bytes).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (IsConnectionError(e))
        {
            Close();
        }
    }

    /// <summary>
    /// Takes all queued bytes, which stay valid until the next call. If there are none, the next sender becomes the
    /// writer.
    /// </summary>
    private ReadOnlyMemory<byte> Take()
    {
        lock (_gate)
        {
            var piece = _bulk.Take(out var isLast);
            if (!piece.IsEmpty)
            {
                AppendFrame(piece, isLast ? PieceFlag | LastPieceFlag : PieceFlag);
            }

            var length = _length;
            if (_written.Length > LargeBufferBytes)
            {
                _written = [];
            }

            (_waiting, _written) = (_written, _waiting);
            _length = 0;
            _writing = length > 0;
            return _written.AsMemory(0, length);
        }
    }

    private void Read(IHandleEventListener listener)
    {
        try
        {
            var buffer = new byte[SmallBufferBytes];
            for (var length = 0; _stream.Read(buffer, length, buffer.Length - length) is > 0 and var read; )
            {
                length += read;
                var isFull = length == buffer.Length;
                var consumed = DeliverFrames(buffer.AsSpan(0, length), listener, out var needed);
                var rest = buffer.AsSpan(consumed, length - consumed);
                length -= consumed;
                var size = Math.Max(needed, isFull ? MaxInlineWriteBytes : SmallBufferBytes);
                if (size > buffer.Length || (buffer.Length > LargeBufferBytes && size <= MaxInlineWriteBytes))
                {
                    buffer = new byte[size];
                }

                rest.CopyTo(buffer);
            }
        }
        catch (Exception e) when (IsConnectionError(e))
        {
            // The code below reports the disconnect to Akka.Remote.
        }

        Close();
        listener.Notify(new Disassociated(DisassociateInfo.Unknown));
    }

    /// <summary>
    /// Delivers the complete frames. Returns the number of bytes consumed and the size that the next frame needs.
    /// </summary>
    private int DeliverFrames(ReadOnlySpan<byte> bytes, IHandleEventListener listener, out int needed)
    {
        var at = 0;
        while (true)
        {
            needed = LengthBytes;
            if (bytes.Length - at < LengthBytes)
            {
                return at;
            }

            var header = BinaryPrimitives.ReadInt32LittleEndian(bytes[at..]);
            var length = header & ~(PieceFlag | LastPieceFlag);
            if (length is < 0 or > MaxFrameBytes)
            {
                throw new IOException($"The frame length {length} is invalid.");
            }

            needed += length;
            if (bytes.Length - at < needed)
            {
                return at;
            }

            Deliver(header, bytes.Slice(at + LengthBytes, length), listener);
            at += needed;
        }
    }

    private void Deliver(int header, ReadOnlySpan<byte> frame, IHandleEventListener listener)
    {
        if ((header & PieceFlag) == 0)
        {
            if (AcceptsFirstMessage?.Invoke(frame.ToArray()) == false)
            {
                throw new IOException("The first message was refused.");
            }

            AcceptsFirstMessage = null;
            listener.Notify(new InboundPayload(ByteString.CopyFrom(frame)));
            return;
        }

        // Count tiny pieces as larger ones, so that their number is bounded too.
        _receivedBytes += Math.Max(frame.Length, SmallBufferBytes);
        if (_receivedBytes > MaxMessageBytes)
        {
            throw new IOException("The message is too large.");
        }

        _receivedPieces.Add(frame.ToArray());
        if ((header & LastPieceFlag) != 0)
        {
            BulkReceived?.Invoke(_receivedPieces);
            _receivedPieces = [];
            _receivedBytes = 0;
        }
    }

    private static bool IsConnectionError(Exception e) =>
        e is IOException or SocketException or ObjectDisposedException or InvalidOperationException;
}
