namespace PaxosStore.Simulator;

/// <summary>
/// A queue of events ordered by time, then by insertion order. It sorts only keys and indexes; the events stay in
/// place.
/// </summary>
internal sealed class EventQueue
{
    private const int PlannedBits = 24;

    // Sorted latest first, so that removals and most insertions happen near the end of the array. For so few events,
    // this is faster than a heap.
    private (ulong Due, int Place)[] _order = new (ulong, int)[256];
    private int _count;

    private readonly Stack<int> _free = new(256);
    private Event[] _events = new Event[256];
    private int _used;
    private ulong _planned;

    /// <summary>
    /// Adds an event. Throws <see cref="OverflowException"/> beyond 2^40 µs or 2^24 events in one run, where the order
    /// would be lost.
    /// </summary>
    public void Add(long time, in Event e)
    {
        if ((ulong)time >> (64 - PlannedBits) != 0 || _planned >> PlannedBits != 0)
        {
            throw new OverflowException("The run is too long for its event queue.");
        }

        if (!_free.TryPop(out var place))
        {
            if (_used == _events.Length)
            {
                Array.Resize(ref _events, _used * 2);
            }

            place = _used++;
        }

        _events[place] = e;
        Insert(((ulong)time << PlannedBits) | _planned++, place);
    }

    /// <summary>Takes the next event if it is due by <paramref name="end"/>; returns false if none is.</summary>
    public bool TryTake(long end, out long time, out Event e)
    {
        if (_count == 0 || (time = (long)(_order[_count - 1].Due >> PlannedBits)) > end)
        {
            time = end;
            e = default;
            return false;
        }

        var place = _order[--_count].Place;
        _free.Push(place);
        e = _events[place];
        return true;
    }

    private void Insert(ulong due, int place)
    {
        if (_count == _order.Length)
        {
            Array.Resize(ref _order, _count * 2);
        }

        var order = _order;
        var i = _count++;
        for (; i > 0 && order[i - 1].Due < due; i--)
        {
            order[i] = order[i - 1];
        }

        order[i] = (due, place);
    }
}
