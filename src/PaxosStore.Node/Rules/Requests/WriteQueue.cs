using PaxosStore.Kv.Memory;

namespace PaxosStore.Node.Rules.Requests;

/// <summary>Holds unsent writes. Callers take turns, and each caller's writes leave in the order of arrival.</summary>
internal sealed class WriteQueue
{
    // A caller's turn ends after this many bytes. With one write per turn, a caller with large values would get most of
    // the bandwidth.
    private const int TurnBytes = 32 << 10;

    private readonly Dictionary<string, LinkedListNode<CallerQueue>> _byCaller = [];
    private readonly LinkedList<CallerQueue> _turns = [];

    public int Count { get; private set; }

    public IEnumerable<PendingWrite> All =>
        _turns.SelectMany(queue => queue.Writes.UnorderedItems, (_, item) => item.Element);

    public void Enqueue(PendingWrite write)
    {
        if (!_byCaller.TryGetValue(write.Caller, out var turn))
        {
            _byCaller.Add(write.Caller, turn = _turns.AddLast(new CallerQueue(write.Caller, write.IsAnonymous)));
        }

        turn.Value.Writes.Enqueue(write, write.Arrival);
        Count++;
    }

    /// <summary>Hands out writes until they reach a size, and returns their size.</summary>
    /// <param name="maxBytes">The size at which to stop.</param>
    /// <param name="mayLeave">Returns false for a write that must wait, with its caller's later writes.</param>
    /// <param name="take">Takes a write, and returns its size.</param>
    public int Take(int maxBytes, Predicate<PendingWrite> mayLeave, Func<PendingWrite, int> take)
    {
        var bytes = 0;
        var turn = _turns.First;
        while (bytes < maxBytes && turn is { Value: var queue, Previous: var lastHeld })
        {
            if (!mayLeave(queue.Writes.Peek()))
            {
                turn = turn.Next;
                continue;
            }

            var end = bytes + TurnBytes;
            do
            {
                bytes += take(Dequeue(queue));
            } while (bytes < end && queue.Writes.TryPeek(out var next, out _) && mayLeave(next));

            EndTurn(queue.Caller);
            turn = lastHeld is null ? _turns.First : lastHeld.Next;
        }

        return bytes;
    }

    /// <summary>Puts a caller behind all others.</summary>
    public void EndTurn(string caller)
    {
        if (_byCaller.TryGetValue(caller, out var turn))
        {
            _turns.Remove(turn);
            _turns.AddLast(turn);
        }
    }

    /// <summary>
    /// Evicts the oldest write of the caller with the most writes. If anonymous callers together exceed their share of
    /// the queue, it evicts from the largest of them.
    /// </summary>
    public PendingWrite Evict()
    {
        var anonymousCount = _turns.Sum(queue => queue.IsAnonymous ? queue.Writes.Count : 0);
        var takesFromAnonymous = Fairness.ExceedsAnonymousPart(anonymousCount, Count);
        return Dequeue(_turns.MaxBy(queue => (takesFromAnonymous && queue.IsAnonymous, queue.Writes.Count))!);
    }

    public void Clear()
    {
        _byCaller.Clear();
        _turns.Clear();
        Count = 0;
    }

    private PendingWrite Dequeue(CallerQueue queue)
    {
        Count--;
        if (queue.Writes.Count == 1 && _byCaller.Remove(queue.Caller, out var turn))
        {
            _turns.Remove(turn);
        }

        return queue.Writes.Dequeue();
    }

    private sealed record CallerQueue(string Caller, bool IsAnonymous)
    {
        public PriorityQueue<PendingWrite, long> Writes { get; } = new();
    }
}
