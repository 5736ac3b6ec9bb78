namespace PaxosStore.Simulator;

/// <summary>
/// One direction of a connection with a bandwidth. Ordered messages queue for it and never overtake. The others take
/// no bandwidth and overtake the queue. Times are microseconds.
/// </summary>
internal sealed class Link
{
    private readonly Queue<(long SentAt, int Bytes)> _queue = new();
    private long _busyUntil;
    private long _lastUnordered;
    private long _lastArrival;

    /// <summary>Gets the bytes that waited for the link when the last ordered message was added.</summary>
    public long QueuedBytes { get; private set; }

    /// <summary>Returns the arrival time of a message that overtakes the queue.</summary>
    public long SendUnordered(long now, long delay)
    {
        _lastUnordered = Math.Max(_lastUnordered, now + delay);
        _lastArrival = Math.Max(_lastArrival, _lastUnordered);
        return _lastUnordered;
    }

    /// <summary>Queues a message and returns its arrival time.</summary>
    public long SendOrdered(long now, long delay, int bytes, long bytesPerSecond)
    {
        while (_queue.TryPeek(out var oldest) && oldest.SentAt <= now)
        {
            QueuedBytes -= _queue.Dequeue().Bytes;
        }

        _busyUntil = Math.Max(_busyUntil, now) + (bytes * 1_000_000L / bytesPerSecond);
        _queue.Enqueue((_busyUntil, bytes));
        QueuedBytes += bytes;
        return _lastArrival = Math.Max(_lastArrival, _busyUntil + delay);
    }
}
