using Google.Protobuf;

namespace PaxosStore.Node.Transport;

/// <summary>
/// Holds the large messages of a connection and hands them out in pieces, so that heartbeats can overtake them. Paxos
/// tolerates lost and reordered messages. The queue is not thread-safe.
/// </summary>
internal sealed class BulkQueue
{
    private const int PieceBytes = 96 << 10;
    private const int MaxBytes = 48 << 20;

    private readonly Queue<ByteString> _messages = new();
    private int _offset;

    /// <summary>Queues a message. Drops it if the queue is full or still holds an earlier copy.</summary>
    public void Add(ByteString message)
    {
        var hasRoom = _messages.Sum(queued => queued.Length) + message.Length <= MaxBytes;
        if (hasRoom && !_messages.Any(queued => queued.Span.SequenceEqual(message.Span)))
        {
            _messages.Enqueue(message);
        }
    }

    public void Clear()
    {
        _messages.Clear();
        _offset = 0;
    }

    /// <summary>Takes the next piece. It is empty if no message is queued.</summary>
    public ReadOnlySpan<byte> Take(out bool isLast)
    {
        isLast = false;
        if (!_messages.TryPeek(out var message))
        {
            return [];
        }

        var piece = message.Span.Slice(_offset, Math.Min(PieceBytes, message.Length - _offset));
        _offset += piece.Length;
        isLast = _offset == message.Length;
        if (isLast)
        {
            _messages.Dequeue();
            _offset = 0;
        }

        return piece;
    }
}
