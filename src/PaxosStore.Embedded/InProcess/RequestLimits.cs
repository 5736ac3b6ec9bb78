using PaxosStore.Api.Etcd;
using PaxosStore.Client;

namespace PaxosStore.Embedded.InProcess;

/// <summary>Rejects the requests that the etcd API rejects, before they can reach the log.</summary>
internal static class RequestLimits
{
    internal static void Check(Transaction transaction, EtcdApiOptions limits)
    {
        int[] counts = [transaction.Conditions.Count, transaction.OnSuccess.Count, transaction.OnFailure.Count];
        Require(
            counts.Max() <= limits.MaxTxnOps,
            $"The transaction has more than {limits.MaxTxnOps} operations. Split it."
        );

        var bytes =
            transaction.Conditions.Sum(ValidateAndGetSize)
            + transaction.OnSuccess.Concat(transaction.OnFailure).Sum(ValidateAndGetSize);
        Require(bytes <= limits.MaxRequestBytes, $"The request exceeds {limits.MaxRequestBytes} bytes. Split it.");
        CheckOverlaps(transaction.OnSuccess);
        CheckOverlaps(transaction.OnFailure);
    }

    internal static void Check(WatchRequest request)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(request.FromRevision);
        var hasKeys = ToStore.Range(request.Range).Contains(request.Range.Start.Memory.Span);
        Require(hasKeys, "The watched range is empty. Its end must be greater than its start.");
    }

    internal static long LeaseSeconds(TimeSpan timeToLive, EtcdApiOptions limits)
    {
        var seconds = (long)Math.Ceiling(timeToLive.TotalSeconds);
        Require(
            seconds <= limits.MaxLeaseTtlSeconds,
            $"The time to live must not exceed {limits.MaxLeaseTtlSeconds} seconds."
        );
        return Math.Max(seconds, limits.MinLeaseTtlSeconds);
    }

    private static long ValidateAndGetSize(Condition condition)
    {
        Require(Enum.IsDefined(condition.Target) && Enum.IsDefined(condition.Operator), "The comparison is undefined.");
        return ValidateAndGetSize(condition.Range) + condition.Operand.Length;
    }

    private static long ValidateAndGetSize(Operation operation)
    {
        Require(operation is not RangeOperation read || Enum.IsDefined(read.SortBy), "The sort order is undefined.");
        return operation switch
        {
            RangeOperation range => ValidateAndGetSize(range.Range),
            PutOperation put => ValidateAndGetSize(put.Key) + put.Value.Length,
            DeleteOperation delete => ValidateAndGetSize(delete.Range),
            _ => throw new ArgumentException("A step must be a get, a put or a delete.", nameof(operation)),
        };
    }

    private static long ValidateAndGetSize(KeyRange range)
    {
        Require(range.Start.Length > 0, "The key must not be empty.");
        return (long)range.Start.Length + range.End.Length;
    }

    private static void CheckOverlaps(IReadOnlyList<Operation> branch)
    {
        var deleted = branch.OfType<DeleteOperation>().Select(delete => ToStore.Range(delete.Range)).ToList();
        var written = new HashSet<Bytes>();
        foreach (var put in branch.OfType<PutOperation>())
        {
            var isOnlyWrite = written.Add(put.Key) && !deleted.Exists(range => range.Contains(put.Key.Memory.Span));
            Require(isOnlyWrite, "A branch of a transaction must not write a key twice.");
        }
    }

    private static void Require(bool condition, string message)
    {
        if (!condition)
        {
            throw new PaxosStoreException(StoreError.InvalidRequest, Outcome.DidNotHappen, message);
        }
    }
}
