using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Finds the journal writes that can be deleted: the longest prefix that precedes a durable <see cref="BaseRecord"/>
/// and contains no vote after its base.
/// </summary>
internal sealed class JournalTruncation
{
    // The writes that are not deleted yet, oldest first, in two parts. _settled holds only chosen slots, so the next
    // snapshot can free it. _pinned begins with the oldest write that has a vote for an unchosen slot. The journal
    // deletes only a prefix, so that write keeps all later ones on the disk.
    private readonly Queue<(long Number, Slot Highest, int Bytes)> _settled = new();
    private readonly Queue<(long Number, Slot Highest, int Bytes)> _pinned = new();
    private long _pinnedBytes;
    private Slot _base;
    private long _baseAt;

    /// <summary>Gets the number of the last durable write.</summary>
    public long LastWrite { get; private set; }

    /// <summary>Gets the approximate size of the writes that have not been deleted.</summary>
    public long Bytes { get; private set; }

    private Queue<(long Number, Slot Highest, int Bytes)> Oldest => _settled.Count > 0 ? _settled : _pinned;

    /// <summary>Records that the next write is durable.</summary>
    public void OnWritten(ImmutableArray<JournalRecord> records) => OnWritten(LastWrite + 1, records);

    /// <summary>Records a write that was read from the journal.</summary>
    public void OnWritten(long number, ImmutableArray<JournalRecord> records)
    {
        LastWrite = number;
        var highest = Slot.Zero;
        var bytes = 0;
        foreach (var record in records)
        {
            bytes += record.Size;
            switch (record)
            {
                case AcceptRecord r:
                    highest = Slot.Max(highest, r.Slot);
                    break;
                case LearnRecord r:
                    highest = Slot.Max(highest, r.Slot);
                    break;
                case BaseRecord r:
                    _base = r.Base.Through;
                    _baseAt = number;
                    break;
            }
        }

        _pinned.Enqueue((number, highest, bytes));
        _pinnedBytes += bytes;
        Bytes += bytes;
    }

    /// <summary>Returns the size of the writes from the oldest one with a vote after the chosen slots.</summary>
    public long GetPinnedBytes(Slot chosen)
    {
        while (_pinned.TryPeek(out var first) && first.Highest <= chosen)
        {
            _settled.Enqueue(_pinned.Dequeue());
            _pinnedBytes -= first.Bytes;
        }

        return _pinnedBytes;
    }

    /// <summary>Returns the number of the last write to delete, or 0 if there is none.</summary>
    public long Next(SafetyRules rules)
    {
        var through = 0L;
        while (Oldest.TryPeek(out var first) && first.Number < _baseAt && rules.MayDelete(first.Highest, _base))
        {
            _pinnedBytes -= Oldest == _pinned ? first.Bytes : 0;
            through = Oldest.Dequeue().Number;
            Bytes -= first.Bytes;
        }

        return through;
    }
}
