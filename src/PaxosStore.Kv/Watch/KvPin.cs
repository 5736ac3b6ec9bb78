using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Kv.Watch;

/// <summary>
/// Keeps a view's history in memory. Dispose it promptly, because it prevents later compactions from freeing memory.
/// </summary>
public sealed class KvPin : MemoryHolder
{
    private readonly ViewPins _pins;
    private readonly CancellationTokenSource _cancellation = new();

    internal KvPin(MemoryAccount account, ViewPins pins, WatchHub hub, bool isEssential)
        : base(account)
    {
        _pins = pins;
        IsEssential = isEssential;
        Owner = "(backups)";
        RetainState(true);
        View = pins.Add(this, hub);
        Open();
    }

    /// <summary>The pinned view.</summary>
    public KvView View { get; }

    /// <summary>Signals that the member needed the memory and the pin has lost its history. Its user must stop.</summary>
    public CancellationToken Cancelled => _cancellation.Token;

    /// <inheritdoc/>
    protected internal override bool IsEssential { get; }

    /// <summary>Runs the user's callbacks on another thread, so that they cannot delay or fail a batch.</summary>
    protected internal override void OnCancelled()
    {
        _ = _cancellation.CancelAsync();
        _pins.Remove(this, isCancelled: true);
    }

    /// <inheritdoc/>
    protected override void OnDisposed() => _pins.Remove(this, isCancelled: false);
}

/// <summary>The pins of one state machine. They limit how far its history may be trimmed.</summary>
internal sealed class ViewPins
{
    private readonly Lock _gate = new();
    private readonly Dictionary<KvPin, long> _compactRevisions = [];

    /// <summary>The number of pins that were cancelled.</summary>
    public long Cancellations { get; private set; }

    /// <summary>
    /// Reads the view and adds the pin atomically with respect to <see cref="Floor"/>. A concurrent trim therefore
    /// either sees the pin or uses a view that is no newer than the pinned view.
    /// </summary>
    public KvView Add(KvPin pin, WatchHub hub)
    {
        lock (_gate)
        {
            var view = hub.View;
            _compactRevisions.Add(pin, view.CompactRevision);
            return view;
        }
    }

    public void Remove(KvPin pin, bool isCancelled)
    {
        lock (_gate)
        {
            _compactRevisions.Remove(pin);
            Cancellations += isCancelled ? 1 : 0;
        }
    }

    /// <summary>Drops the pins of a replaced state. Nothing trims that state, so their views stay complete.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _compactRevisions.Clear();
        }
    }

    /// <summary>Returns the oldest revision that a pin requires.</summary>
    public long Floor()
    {
        lock (_gate)
        {
            return _compactRevisions.Count == 0 ? long.MaxValue : _compactRevisions.Values.Min();
        }
    }
}
