namespace PaxosStore.Kv.Mvcc;

/// <summary>What a member has applied since it loaded its state. It is local, and only metrics use it.</summary>
/// <param name="Puts">The number of keys written.</param>
/// <param name="Deletes">The number of keys deleted.</param>
/// <param name="CompactedAtUnixMs">The leader's wall clock at the last compaction, or 0.</param>
public readonly record struct KeyActivity(long Puts, long Deletes, long CompactedAtUnixMs)
{
    internal KeyActivity Add(KeyVersion version, int count) =>
        version.IsTombstone ? this with { Deletes = Deletes + count } : this with { Puts = Puts + count };
}
