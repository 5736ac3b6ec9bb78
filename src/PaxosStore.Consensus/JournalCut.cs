using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Finds the writes of the journal that a durable <see cref="BaseRecord"/> makes superfluous: those before it, from the
/// first on, up to the first one with a vote above its base.
/// </summary>
internal sealed class JournalCut(SafetyRules rules)
{
    // Invariant: ascending; the writes not deleted yet.
    private readonly Queue<(long Number, Slot Highest)> _writes = new();
    private long _last;
    private Slot _base;
    private long _baseAt;

    /// <summary>Notes that the next write is durable.</summary>
    public void Written(ImmutableArray<JournalRecord> records) => Written(_last + 1, records);

    /// <summary>Notes a write that was found in the journal.</summary>
    public void Written(long number, ImmutableArray<JournalRecord> records)
    {
        _last = number;
        var highest = Slot.Zero;
        foreach (var record in records)
        {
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

        _writes.Enqueue((number, highest));
    }

    /// <summary>Number of the last write to delete; 0 when there is none.</summary>
    public long Next()
    {
        var through = 0L;
        while (_writes.TryPeek(out var first) && first.Number < _baseAt && rules.MayDelete(first.Highest, _base))
        {
            through = _writes.Dequeue().Number;
        }

        return through;
    }
}
