using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv.History;

/// <summary>Keeps what compaction discards, for <see cref="ChangeReader"/>.</summary>
public interface IHistoryStore : IHistorySource
{
    /// <summary>Takes a compaction on the apply thread. It must not block or throw, and may drop it.</summary>
    void Add(CompactedRun run);
}
