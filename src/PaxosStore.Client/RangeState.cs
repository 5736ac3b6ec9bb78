namespace PaxosStore.Client;

/// <summary>All keys of a range at one revision. The state is immutable.</summary>
/// <param name="Revision">The revision of the state.</param>
/// <param name="Entries">The entries by key, in key order.</param>
/// <param name="Changes">
/// The changes that lead from the previous state to this one, each with the entry that it replaced. The first state has
/// a put for each key.
/// </param>
public sealed record RangeState(
    long Revision,
    IReadOnlyDictionary<Bytes, Entry> Entries,
    IReadOnlyList<WatchEvent> Changes
);
