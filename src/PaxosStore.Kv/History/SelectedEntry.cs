using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>An entry whose value may still be on the disk.</summary>
/// <param name="entry">The entry.</param>
/// <param name="value">The value that the entry lacks, or null if the entry is complete.</param>
internal sealed class SelectedEntry(EntryState entry, StoredValue? value) : ILoadable<EntryState>
{
    public void FindLargeValues(ref List<LargeValue>? found) => value?.FindLargeValues(ref found);

    public EntryState Load(ILoadedValues values) =>
        value is { } stored ? entry with { Content = entry.Content with { Value = stored.Load(values) } } : entry;
}

/// <summary>The entries of an undo, whose plan compares their values.</summary>
internal sealed class SelectedUndo(
    KeySpace space,
    List<ILoadable<EntryState>> target,
    List<ILoadable<EntryState>> present
) : ILoadable<RevertPlan>
{
    public void FindLargeValues(ref List<LargeValue>? found)
    {
        foreach (var entry in target.Concat(present))
        {
            entry.FindLargeValues(ref found);
        }
    }

    public RevertPlan Load(ILoadedValues values) =>
        new(space, target.Select(entry => entry.Load(values)), present.Select(entry => entry.Load(values)));
}
