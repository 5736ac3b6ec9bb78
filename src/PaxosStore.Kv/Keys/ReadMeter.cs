using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// Charges a transaction's reads to its budget before it runs. A read is charged only when another read follows, so a
/// single read is always allowed and has no metering overhead.
/// </summary>
/// <param name="before">The state before the transaction.</param>
/// <param name="history">The history of that state.</param>
/// <param name="budget">The budget to charge.</param>
/// <param name="isLogged">Whether the transaction goes through the log, which caches its result.</param>
internal sealed class ReadMeter(MvccReader before, HistoryView history, WorkBudget budget, bool isLogged)
{
    // A result that is not cached may be larger by this factor.
    private const int UnloggedDiscount = 16;

    private readonly List<PutOp> _puts = [];
    private RangeOp? _unchargedRead;

    /// <summary>Records a put, which the transaction's reads may return.</summary>
    public void Add(PutOp put) => _puts.Add(put);

    /// <summary>Returns false if the reads before this one have exhausted the budget.</summary>
    public bool TryAdd(RangeOp read)
    {
        if (_unchargedRead is { } previous && !budget.IsExhausted)
        {
            budget.Charge(before.CostOf(previous) + NewerVersions(previous) + _puts.Count);
            var bytes = previous.CountOnly ? 0 : StoredBytes(previous) + WrittenBytes(previous.Range);
            budget.ChargeBytes(isLogged ? bytes : bytes / UnloggedDiscount);
        }

        _unchargedRead = read;
        return !budget.IsExhausted;
    }

    /// <summary>Counts the versions that a read at an old revision may have to skip.</summary>
    private long NewerVersions(RangeOp read)
    {
        if (read.Revision <= 0)
        {
            return 0;
        }

        if (!read.Range.IsSingle)
        {
            return history.End - history.Seek(read.Revision + 1);
        }

        var count = 0L;
        var version = KeyTree.Find(before.Root, read.Range.ToInternal().Start.Span);
        for (; version?.ModRevision > read.Revision; version = version.Previous)
        {
            count++;
        }

        return count;
    }

    private long StoredBytes(RangeOp read)
    {
        // Sorting by value reads the values of all keys, including keys beyond the limit.
        var touched =
            read.Target == SortTarget.Value ? read with { Target = SortTarget.Key, Limit = 0, KeysOnly = false } : read;
        return before.Range(touched).Kvs.Sum(kv => (long)kv.Key.Length + kv.Value.Length);
    }

    private long WrittenBytes(KeyRange range) =>
        _puts
            .Where(put => !range.IsSingle || put.Key.Span.SequenceEqual(range.Start.Span))
            .Sum(put => (long)put.Key.Length + put.Value.Length);
}
