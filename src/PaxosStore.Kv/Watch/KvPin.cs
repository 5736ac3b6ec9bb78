using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv.Watch;

/// <summary>
/// Keeps a view's history in memory. Dispose it promptly, because it prevents later compactions from freeing memory.
/// </summary>
public sealed class KvPin : IDisposable
{
    private readonly ViewPins _pins;
    private readonly CancellationTokenSource _cancellation = new();

    internal KvPin(ViewPins pins, KvView view)
    {
        _pins = pins;
        View = view;
        Cancelled = _cancellation.Token;
    }

    /// <summary>The pinned view.</summary>
    public KvView View { get; }

    /// <summary>Signals that the pin retained too much history and has lost it. Its holder must stop.</summary>
    public CancellationToken Cancelled { get; }

    /// <summary>Releases the history. A second call does nothing.</summary>
    public void Dispose()
    {
        // The pins cancel only under their lock, so no cancellation follows the removal.
        _pins.Remove(this);
        _cancellation.Dispose();
    }

    /// <summary>Runs the holder's callbacks on another thread, so that they cannot delay or fail a batch.</summary>
    internal void Cancel() => _ = _cancellation.CancelAsync();
}

/// <summary>The pins of one state machine. They limit how far its history may be trimmed.</summary>
internal sealed class ViewPins
{
    private readonly Lock _gate = new();
    private readonly List<KvPin> _pins = [];

    /// <summary>The number of pins that were cancelled.</summary>
    public long Cancellations { get; private set; }

    /// <summary>
    /// Reads the view and adds the pin atomically with respect to <see cref="Floor"/>. A concurrent trim therefore
    /// either sees the pin or uses a view that is no newer than the pinned view.
    /// </summary>
    public KvPin Pin(WatchHub hub)
    {
        lock (_gate)
        {
            var pin = new KvPin(this, hub.View);
            _pins.Add(pin);
            return pin;
        }
    }

    public void Remove(KvPin pin)
    {
        lock (_gate)
        {
            _pins.Remove(pin);
        }
    }

    /// <summary>Cancels the pins that hold too much compacted history, such as that of a stalled backup.</summary>
    public void CancelStalled(long compactedBytes, long maxBytes)
    {
        lock (_gate)
        {
            while (_pins.Count > 0 && compactedBytes - _pins[0].View.CompactedBytes > maxBytes)
            {
                _pins[0].Cancel();
                _pins.RemoveAt(0);
                Cancellations++;
            }
        }
    }

    /// <summary>Drops the pins of a replaced state. Nothing trims that state, so their views stay complete.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _pins.Clear();
        }
    }

    /// <summary>Returns the oldest revision that a pin requires.</summary>
    public long Floor()
    {
        lock (_gate)
        {
            var floor = long.MaxValue;
            foreach (var pin in _pins)
            {
                floor = Math.Min(floor, pin.View.CompactRevision);
            }

            return floor;
        }
    }
}
