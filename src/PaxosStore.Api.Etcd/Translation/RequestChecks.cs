using Etcdserverpb;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>Validates requests with the same stateless checks as etcd, in the same order.</summary>
internal static class RequestChecks
{
    internal static void Check(RangeRequest request)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey;
        }

        if (
            request.SortOrder is < RangeRequest.Types.SortOrder.None or > RangeRequest.Types.SortOrder.Descend
            || request.SortTarget is < RangeRequest.Types.SortTarget.Key or > RangeRequest.Types.SortTarget.Value
        )
        {
            throw EtcdErrors.InvalidSort;
        }
    }

    /// <summary>
    /// Checks that a streamed range asks for no other order than by key, and has no revision filters.
    /// </summary>
    internal static void CheckStream(RangeRequest request)
    {
        var isByKey =
            request is
            { SortTarget: RangeRequest.Types.SortTarget.Key, SortOrder: RangeRequest.Types.SortOrder.Ascend };
        if (request.SortOrder != RangeRequest.Types.SortOrder.None && !isByKey)
        {
            throw EtcdErrors.StreamSort;
        }

        if (
            request.MinModRevision != 0
            || request.MaxModRevision != 0
            || request.MinCreateRevision != 0
            || request.MaxCreateRevision != 0
        )
        {
            throw EtcdErrors.StreamFilter;
        }
    }

    internal static void Check(PutRequest request)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey;
        }

        if (request.IgnoreValue && !request.Value.IsEmpty)
        {
            throw EtcdErrors.ValueProvided;
        }

        if (request is { IgnoreLease: true, Lease: not 0, PaxosstoreTtl: 0 })
        {
            throw EtcdErrors.LeaseProvided;
        }
    }

    internal static void Check(DeleteRangeRequest request)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey;
        }
    }

    /// <summary>Validates the structure of a transaction, then checks for duplicate keys.</summary>
    internal static void Check(TxnRequest request, int maxOps)
    {
        CheckShape(request, maxOps);
        DuplicateKeys.Check(request.Success);
        DuplicateKeys.Check(request.Failure);
    }

    // The operations of outer transactions count against the limit of a nested transaction.
    private static void CheckShape(TxnRequest request, int maxOps)
    {
        var ops = Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (ops > maxOps)
        {
            throw EtcdErrors.TooManyOps;
        }

        foreach (var compare in request.Compare)
        {
            if (compare.Key.IsEmpty)
            {
                throw EtcdErrors.EmptyKey;
            }

            if (
                compare.Result is < Compare.Types.CompareResult.Equal or > Compare.Types.CompareResult.NotEqual
                || compare.Target is < Compare.Types.CompareTarget.Version or > Compare.Types.CompareTarget.Lease
            )
            {
                throw EtcdErrors.InvalidCompare;
            }
        }

        foreach (var op in request.Success)
        {
            CheckShape(op, maxOps - ops);
        }

        foreach (var op in request.Failure)
        {
            CheckShape(op, maxOps - ops);
        }
    }

    private static void CheckShape(RequestOp op, int maxOps)
    {
        switch (op.RequestCase)
        {
            case RequestOp.RequestOneofCase.RequestRange:
                Check(op.RequestRange);
                break;
            case RequestOp.RequestOneofCase.RequestPut:
                Check(op.RequestPut);
                break;
            case RequestOp.RequestOneofCase.RequestDeleteRange:
                Check(op.RequestDeleteRange);
                break;
            case RequestOp.RequestOneofCase.RequestTxn:
                CheckShape(op.RequestTxn, maxOps);
                break;
            default:
                throw EtcdErrors.KeyNotFound;
        }
    }

    // Returns false if the transaction has only comparisons, because the client did not opt in to stale reads.
    internal static bool AreAllSerializable(TxnRequest request)
    {
        var any = false;
        foreach (var op in request.Success.Concat(request.Failure))
        {
            if (op.RequestRange is not { Serializable: true })
            {
                return false;
            }

            any = true;
        }

        return any;
    }
}
