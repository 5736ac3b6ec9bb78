using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

// This part of the class tells which later changes the undo of a revision would take back too.
public sealed partial class ChangeReader
{
    /// <summary>Returns the differences whose entries were written or deleted after the revision to undo.</summary>
    /// <param name="plan">The result of <see cref="PlanUndo"/> on the same view.</param>
    /// <param name="filter">The filter of the plan.</param>
    /// <param name="revision">The revision of the plan.</param>
    public IReadOnlySet<EntryDifference> FindChangedLater(RevertPlan plan, EntryFilter filter, long revision)
    {
        var later = new HashSet<EntryDifference>(ReferenceEqualityComparer.Instance);

        // Compaction removes the tombstone of a deleted entry, so only the files tell when it was deleted.
        var forgotten = new Dictionary<byte[], EntryDifference>(KeyEquality.Instance);
        foreach (var difference in plan.Differences)
        {
            view.Reader.ChargeVisits(1);
            var key = EntryNames.ToKey(plan.Space, difference.Name)!;
            if ((difference.Present?.Revision ?? KeyTree.Find(view.Root, key)?.ModRevision) > revision)
            {
                later.Add(difference);
            }
            else if (difference.Present is null && revision < view.CompactRevision)
            {
                view.Reader.Budget?.Charge(MemoryFactors.RecordBytes + key.Length, 0);
                forgotten[key] = difference;
            }
        }

        var compacted = new RevisionRange(revision, view.CompactRevision);
        var byKey = forgotten.GetAlternateLookup<ReadOnlySpan<byte>>();
        foreach (var (_, past) in forgotten.Count > 0 ? FindPast(filter, () => compacted) : [])
        {
            if (byKey.TryGetValue(past.Key.Span, out var difference))
            {
                later.Add(difference);
            }
        }

        view.Trim.ThrowIfTrimmed(view.CompactRevision);
        return later;
    }
}
