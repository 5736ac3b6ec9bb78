using System.Collections.Immutable;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// Takes the sorts by value out of an operation, so that the client's member can await the values before it sorts. In a
/// transaction that writes, every member would otherwise read all those values while it applies the log.
/// </summary>
/// <remarks>
/// The client's member loads all candidates, even for a reply of one key. So those of a write count against
/// <see cref="Costs.MaxComparedBytes"/>. Otherwise a large sort would fail after its writes have been applied.
/// </remarks>
public static class ValueSorts
{
    internal static readonly Comparer<ReadOnlyMemory<byte>> ByBytes = Comparer<ReadOnlyMemory<byte>>.Create(
        static (x, y) => x.Span.SequenceCompareTo(y.Span)
    );

    /// <summary>Returns whether an operation sorts by value, in any branch.</summary>
    public static bool SortsByValue(this KvOp op) =>
        op is TxnOp txn
            ? txn.Success.Any(SortsByValue) || txn.Failure.Any(SortsByValue)
            : op is RangeOp { Target: SortTarget.Value, CountOnly: false };

    /// <summary>
    /// Evaluates a read-only operation up to its sorts. Each range of the result is a <see cref="KeySelection"/>.
    /// </summary>
    /// <exception cref="KvException">See <see cref="KvViewExtensions.Range"/>.</exception>
    public static ILoadable<KvOpResult> SelectUnsorted(this KvView view, KvOp op)
    {
        var plain = op.RemoveValueSorts();
        return new Unsorted(view, op, plain is TxnOp txn ? view.Select(txn) : view.Select((RangeOp)plain));
    }

    /// <summary>Replaces each sort by value with a range that returns all its candidates, with their values.</summary>
    public static KvOp RemoveValueSorts(this KvOp op) =>
        op switch
        {
            _ when !op.SortsByValue() => op,
            TxnOp txn => txn with
            {
                Success = [.. txn.Success.Select(RemoveValueSorts)],
                Failure = [.. txn.Failure.Select(RemoveValueSorts)],
            },
            _ => (RangeOp)op with
            {
                Target = SortTarget.Key,
                Order = SortOrder.None,
                Limit = 0,
                KeysOnly = false,
                IsSortedLater = true,
            },
        };

    /// <summary>Turns the loaded result of <see cref="RemoveValueSorts"/> into that of the original.</summary>
    public static KvOpResult FinishValueSorts(this KvOp op, KvOpResult result) =>
        (op, result) switch
        {
            _ when !op.SortsByValue() => result,
            (TxnOp txn, TxnResult outcome) => outcome with
            {
                Responses =
                [
                    .. (outcome.Succeeded ? txn.Success : txn.Failure).Zip(outcome.Responses, FinishValueSorts),
                ],
            },
            (RangeOp range, RangeResult candidates) => Sort(range, candidates),

            // The result does not fit the operation. That happens if a client reuses a request number for a different
            // request, and so gets the cached result of the first one.
            _ => result,
        };

    /// <summary>The sort is stable, so equal values stay in the order of their keys.</summary>
    private static RangeResult Sort(RangeOp op, RangeResult candidates)
    {
        var sorted =
            op.Order == SortOrder.Descend
                ? candidates.Kvs.OrderByDescending(kv => kv.Value, ByBytes)
                : candidates.Kvs.OrderBy(kv => kv.Value, ByBytes);
        var more = op.Limit > 0 && candidates.Kvs.Length > op.Limit;
        ImmutableArray<KeyValue> kvs =
        [
            .. sorted
                .Take(more ? (int)op.Limit : candidates.Kvs.Length)
                .Select(kv => op.KeysOnly ? kv with { Stored = default } : kv),
        ];
        return new RangeResult(kvs, more, candidates.Count);
    }

    private sealed class Unsorted(KvView view, KvOp op, KvOpResult result) : ILoadable<KvOpResult>
    {
        private readonly Unsorted[] _branch = (op, result) is (TxnOp txn, TxnResult outcome)
            ?
            [
                .. (outcome.Succeeded ? txn.Success : txn.Failure).Zip(outcome.Responses, (part, response) =>
                    new Unsorted(view, part, response)
                ),
            ]
            : [];

        /// <summary>Gets the versions to sort, or null. The read of a single key has none.</summary>
        private KeyList? Candidates =>
            result is KeySelection { Kvs: KeySelection.Records records } && op.SortsByValue() ? records.Versions : null;

        public void FindLargeValues(ref List<LargeValue>? found)
        {
            foreach (var version in Candidates ?? Enumerable.Empty<KeyVersion>())
            {
                version.Value.FindLargeValues(ref found);
            }

            foreach (var part in _branch)
            {
                part.FindLargeValues(ref found);
            }
        }

        public KvOpResult Load(ILoadedValues values) =>
            (op, result) switch
            {
                (_, TxnResult outcome) => outcome with { Responses = [.. _branch.Select(part => part.Load(values))] },
                (RangeOp range, KeySelection all) when Candidates is { } versions => view.Reader.Sort(
                    versions,
                    range,
                    all.Count,
                    values
                ),
                (RangeOp { KeysOnly: true }, KeySelection { Kvs: [var only] } single) => single with
                {
                    Kvs = [only with { Stored = default }],
                },
                _ => result,
            };
    }
}
