using System.Diagnostics.CodeAnalysis;

namespace PaxosStore.Consensus;

/// <summary>
/// Maps the slots from <see cref="First"/> on to entries. Memory and time depend only on the number of entries, because
/// a member that lags may vote billions of slots after its own log ends.
/// </summary>
internal class SlotMap<T>
{
    private readonly Dictionary<long, T> _entries = [];

    /// <summary>Gets the first slot that has not been dropped.</summary>
    public Slot First { get; private set; } = new(1);

    /// <summary>Gets the highest slot with an entry, or the slot before <see cref="First"/> if there is none.</summary>
    public Slot Last { get; private set; }

    public bool TryGet(Slot slot, [MaybeNullWhen(false)] out T entry) => _entries.TryGetValue(slot.Number, out entry);

    /// <summary>Stores an entry for a slot that has not been dropped.</summary>
    public virtual void Set(Slot slot, T entry)
    {
        _entries[slot.Number] = entry;
        Last = Slot.Max(Last, slot);
    }

    /// <summary>Removes the entry of one slot. <see cref="Last"/> stays.</summary>
    public void Remove(Slot slot) => _entries.Remove(slot.Number);

    /// <summary>Returns the entries in a range of slots, in ascending order.</summary>
    public IEnumerable<(Slot Slot, T Entry)> GetRange(Slot first, Slot last)
    {
        foreach (var slot in GetCandidates(Slot.Max(first, First), Slot.Min(last, Last)))
        {
            if (TryGet(slot, out var entry))
            {
                yield return (slot, entry);
            }
        }
    }

    /// <summary>Drops all entries through <paramref name="last"/>.</summary>
    public void DropThrough(Slot last)
    {
        if (last == First)
        {
            _entries.Remove(last.Number);
        }
        else
        {
            foreach (var (slot, _) in GetRange(First, last))
            {
                _entries.Remove(slot.Number);
            }
        }

        First = Slot.Max(First, last.Next);
        Last = Slot.Max(Last, last);
    }

    /// <summary>Returns the slots of a short range, or the occupied slots of a long one.</summary>
    private IEnumerable<Slot> GetCandidates(Slot first, Slot last) =>
        last - first < _entries.Count
            ? Enumerable.Range(0, (int)Math.Max(0, last - first + 1)).Select(offset => first + offset)
            : _entries.Keys.Select(number => new Slot(number)).Where(slot => slot >= first && slot <= last).Order();
}
