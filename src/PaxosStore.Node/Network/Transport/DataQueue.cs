namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// Holds the ordered messages that wait for a connection and hands them out in pieces, so that heartbeats can overtake
/// them. The queue is not thread-safe.
/// </summary>
internal sealed class DataQueue
{
    /// <summary>
    /// The size at which the queue drops messages. The protocol's windows stay below it, unless several leaders in a
    /// row have used the link.
    /// </summary>
    public const int MaxBytes = 48 << 20;

    // Each message counts as this many bytes more than its length, so that MaxBytes also limits tiny messages.
    private const int MessageOverhead = 1 << 10;

    private readonly Queue<byte[]> _messages = new();
    private long _bytes;
    private int _offset;

    public bool IsEmpty => _messages.Count == 0;

    /// <summary>Queues a message. Drops it if the queue is full.</summary>
    public void Add(byte[] message)
    {
        if (_bytes < MaxBytes)
        {
            _messages.Enqueue(message);
            _bytes += message.Length + MessageOverhead;
        }
    }

    public void Clear()
    {
        _messages.Clear();
        _bytes = 0;
        _offset = 0;
    }

    /// <summary>Takes the next piece of the oldest message. The queue must not be empty.</summary>
    public ReadOnlySpan<byte> Take(int maxBytes, out bool isLast)
    {
        var message = _messages.Peek();
        var piece = message.AsSpan(_offset, Math.Min(maxBytes, message.Length - _offset));
        _offset += piece.Length;
        isLast = _offset == message.Length;
        if (isLast)
        {
            _messages.Dequeue();
            _bytes -= message.Length + MessageOverhead;
            _offset = 0;
        }

        return piece;
    }
}
