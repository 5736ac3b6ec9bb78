using System.Collections;
using System.Collections.Immutable;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// The result of a range for a reply that is streamed. It takes one reference for each key, and no compaction changes
/// it. It creates a record at each access, and leaves large values in their files. It is thread-safe.
/// </summary>
/// <param name="Kvs">The keys after filters, sort and limit.</param>
/// <param name="More">Whether the limit cut off keys.</param>
/// <param name="Count">Number of live keys in the range at that revision, before filters and limit.</param>
public sealed record KeySelection(IReadOnlyList<KeyValue> Kvs, bool More, long Count) : KvOpResult
{
    internal override KvOpResult Load(ILoadedValues values) => ToResult(budget: null).Load(values);

    internal override void Write(ByteWriter writer) => ToResult(budget: null).Write(writer);

    /// <summary>Creates all records.</summary>
    /// <param name="budget">Pays for the records, or null.</param>
    internal RangeResult ToResult(IReadBudget? budget)
    {
        budget?.Charge((long)Kvs.Count * MemoryFactors.RecordBytes, 0);
        var kvs = ImmutableArray.CreateBuilder<KeyValue>(Kvs.Count);
        for (var i = 0; i < Kvs.Count; i++)
        {
            var copyBytes = 0;
            var kv = Kvs is Records records ? records.Get(i, out copyBytes) : Kvs[i];
            budget?.Charge(copyBytes, (long)kv.Key.Length + kv.Stored.Length);
            kvs.Add(kv);
        }

        return new RangeResult(kvs.MoveToImmutable(), More, Count);
    }

    /// <summary>Shows the first versions of a list as records.</summary>
    internal sealed class Records(KeyList versions, int count, bool keysOnly) : IReadOnlyList<KeyValue>
    {
        public KeyList Versions => versions;

        public int Count => count;

        public KeyValue this[int index] => versions[index].ToKeyValue(keysOnly);

        public KeyValue Get(int index, out int copyBytes)
        {
            var version = versions[index];
            copyBytes = version.CopyBytes;
            return version.ToKeyValue(keysOnly);
        }

        public IEnumerator<KeyValue> GetEnumerator() => Enumerable.Range(0, count).Select(i => this[i]).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }
}
