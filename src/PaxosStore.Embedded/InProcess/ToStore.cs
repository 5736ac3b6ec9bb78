using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Embedded.InProcess;

/// <summary>
/// Translates the client's requests to operations of the store. It copies all bytes, because the store can keep them
/// longer than the request lasts.
/// </summary>
internal static class ToStore
{
    internal static KeyRange Range(Client.KeyRange range) =>
        range.End.Memory.Span switch
        {
            [] => KeyRange.SingleKey(range.Start.ToArray()),
            [0] => new KeyRange(range.Start.ToArray(), ReadOnlyMemory<byte>.Empty),
            var end => new KeyRange(range.Start.ToArray(), end.ToArray()),
        };

    internal static TxnOp Transaction(Client.Transaction transaction) =>
        new(
            [.. transaction.Conditions.Select(Condition)],
            [.. transaction.OnSuccess.Select(Operation)],
            [.. transaction.OnFailure.Select(Operation)]
        );

    internal static KvOp Operation(Client.Operation operation) =>
        operation switch
        {
            Client.PutOperation put => new PutOp(put.Key.ToArray(), put.Value.ToArray())
            {
                Lease = put.LeaseId,
                PreviousKv = put.ReturnPrevious,
            },
            Client.DeleteOperation delete => new DeleteRangeOp(Range(delete.Range))
            {
                PreviousKvs = delete.ReturnPrevious,
            },
            _ => Read((Client.RangeOperation)operation),
        };

    private static RangeOp Read(Client.RangeOperation read) =>
        new(Range(read.Range))
        {
            Limit = Math.Max(0, read.Limit),
            Revision = Math.Max(0, read.Revision),
            Order = read.Descending ? SortOrder.Descend : SortOrder.Ascend,
            Target = (SortTarget)read.SortBy,
            KeysOnly = read.KeysOnly,
            CountOnly = read.CountOnly,
            MaxCreateRevision = read.MaxCreateRevision,
        };

    private static Comparison Condition(Client.Condition condition) =>
        new(
            Range(condition.Range),
            (CompareTarget)condition.Target,
            (CompareResult)condition.Operator,
            condition.Number,
            condition.Operand.ToArray()
        );
}
