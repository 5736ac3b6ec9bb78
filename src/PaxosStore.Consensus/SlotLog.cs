namespace PaxosStore.Consensus;

/// <summary>A list of votes indexed by slot, starting at <see cref="First"/>. Slots may be empty.</summary>
internal sealed class SlotLog
{
    // The array header and the slice of a command.
    private const int CommandOverhead = 40;

    private readonly List<(Ballot Ballot, Value? Value)> _entries = [];

    private int _droppedCount;

    /// <summary>Gets the first slot that has not been dropped.</summary>
    public Slot First { get; private set; } = new(1);

    /// <summary>Highest slot that may hold a vote; the slot before <see cref="First"/> when empty.</summary>
    public Slot Last => First + (_entries.Count - _droppedCount - 1);

    /// <summary>Gets the approximate memory that the votes use.</summary>
    public long Bytes { get; private set; }

    public bool TryGet(Slot slot, out Ballot ballot, out Value value)
    {
        var index = slot - First + _droppedCount;
        if (
            index >= _droppedCount
            && index < _entries.Count
            && _entries[(int)index] is { Value: { } storedValue } entry
        )
        {
            ballot = entry.Ballot;
            value = storedValue;
            return true;
        }

        ballot = default;
        value = null!;
        return false;
    }

    /// <summary>Returns whether any vote after <paramref name="slot"/> contains a membership change.</summary>
    public bool HasChangeAfter(Slot slot)
    {
        for (slot = slot.Next; slot <= Last; slot = slot.Next)
        {
            if (TryGet(slot, out _, out var value) && value.Next is not null)
            {
                return true;
            }
        }

        return false;
    }

    public void Set(Slot slot, Ballot ballot, Value value)
    {
        var index = (int)(slot - First) + _droppedCount;
        while (_entries.Count <= index)
        {
            _entries.Add(default);
        }

        Bytes += SizeOf(value) - SizeOf(_entries[index].Value);
        _entries[index] = (ballot, value);
    }

    /// <summary>
    /// Drops all votes through <paramref name="slot"/>, and shrinks the list once half of it is unused.
    /// </summary>
    public void DropThrough(Slot slot)
    {
        if (slot < First)
        {
            return;
        }

        var count = (int)Math.Min(slot - First + 1, _entries.Count - _droppedCount);
        for (var i = 0; i < count; i++)
        {
            Bytes -= SizeOf(_entries[_droppedCount + i].Value);
            _entries[_droppedCount + i] = default;
        }

        _droppedCount += count;
        First = slot.Next;
        if (_droppedCount * 2 < _entries.Count)
        {
            return;
        }

        _entries.RemoveRange(0, _droppedCount);
        _entries.TrimExcess();
        _droppedCount = 0;
    }

    private static int SizeOf(Value? value) =>
        value is null ? 0 : JournalRecord.Overhead + value.Size + (CommandOverhead * value.Commands.Length);
}
