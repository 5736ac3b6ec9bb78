using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv.Watch;

/// <summary>
/// Keeps the history of a view until it is disposed. Dispose it soon: until then compaction frees no memory above the
/// view.
/// </summary>
public sealed class KvPin : IDisposable
{
    private readonly ViewPins _pins;

    internal KvPin(ViewPins pins, KvView view)
    {
        _pins = pins;
        View = view;
    }

    /// <summary>The pinned view.</summary>
    public KvView View { get; }

    /// <summary>Releases the history. A second call does nothing.</summary>
    public void Dispose() => _pins.Remove(this);
}

/// <summary>The pins of one state machine. They limit how far its history may be trimmed.</summary>
internal sealed class ViewPins
{
    private readonly Lock _gate = new();
    private readonly List<KvPin> _pins = [];

    /// <summary>
    /// Reads the view and adds the pin in one step for <see cref="Floor"/>. So a trim either sees the pin, or goes by a
    /// view that was published before the pin read its own.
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

    /// <summary>Releases the pins that hold too much compacted history, such as that of a stalled backup.</summary>
    public void ReleaseStalled(long compactedBytes, long maxBytes)
    {
        lock (_gate)
        {
            while (_pins.Count > 0 && compactedBytes - _pins[0].View.CompactedBytes > maxBytes)
            {
                _pins.RemoveAt(0);
            }
        }
    }

    /// <summary>The history at and above this revision must stay.</summary>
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
