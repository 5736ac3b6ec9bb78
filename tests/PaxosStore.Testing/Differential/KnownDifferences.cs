using Etcdserverpb;
using Google.Protobuf;
using Mvccpb;
using SortOrder = Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = Etcdserverpb.RangeRequest.Types.SortTarget;

namespace PaxosStore.Testing.Differential;

/// <summary>
/// All intended differences from etcd 3.5, with their reasons. Any other difference fails the comparison. The report
/// counts how often each applied; docs/reference/etcd.md lists them for users.
/// </summary>
internal static class KnownDifferences
{
    /// <summary>
    /// For a failed precondition the gateway of etcd 3.4 returns the HTTP status 412; PaxosStore returns 400, as later
    /// versions do.
    /// </summary>
    internal const string PreconditionStatus = "HTTP status of FailedPrecondition is 400, not 412";

    /// <summary>
    /// While authentication is disabled, etcd 3.4 still refuses unknown tokens; later versions and PaxosStore ignore
    /// them. Therefore, a run over JSON sends no tokens then.
    /// </summary>
    internal const string TokenUnchecked = "no token sent while authentication is disabled";

    /// <summary>
    /// Where history is compacted, PaxosStore sends progress notifications every half minute, and etcd every ten
    /// minutes. They let a client resume after a lost connection.
    /// </summary>
    internal const string Progress = "additional progress notification";

    /// <summary>
    /// etcd drops a progress request unless the stream has watchers and all are current. PaxosStore also answers
    /// without watchers, and after they have caught up.
    /// </summary>
    internal const string UnansweredProgress = "progress request that etcd does not answer";

    /// <summary>Returns whether a reply is a periodic progress notification of one watcher.</summary>
    internal static bool IsProgress(WatchResponse reply) =>
        reply is { WatchId: >= 0, Events.Count: 0, Created: false, Canceled: false, CompactRevision: 0 };

    /// <summary>
    /// Clears ignore_value and ignore_lease in a transaction that contains an open-ended delete. etcd's duplicate-key
    /// check misses this case, and every member panics when the key is gone. PaxosStore uses the key's state from
    /// before the transaction.
    /// </summary>
    internal static void ClearIgnoreFlagsAfterDelete(GeneratorState state, TxnRequest txn)
    {
        if (
            !Ops(txn)
                .Any(op =>
                    op.RequestDeleteRange is { } delete && delete.RangeEnd.Length == 1 && delete.RangeEnd[0] == 0
                )
        )
        {
            return;
        }

        foreach (
            var put in Ops(txn)
                .Select(op => op.RequestPut)
                .OfType<PutRequest>()
                .Where(put => put.IgnoreLease || put.IgnoreValue)
        )
        {
            put.IgnoreLease = false;
            put.IgnoreValue = false;
            state.CountKnownDifference("ignore_value or ignore_lease after an open-ended delete (etcd panics)");
        }
    }

    private static IEnumerable<RequestOp> Ops(TxnRequest txn) =>
        txn.Success.Concat(txn.Failure).SelectMany(op => op.RequestTxn is { } nested ? Ops(nested) : [op]);

    /// <summary>
    /// Normalizes a range that has a limit and a sort target other than the key, but no sort order. etcd sorts only the
    /// first limit + 1 keys, while PaxosStore sorts the whole range. The keys may therefore differ, but their count may
    /// not.
    /// </summary>
    internal static void SortWithoutOrder(GeneratorState state, RangeRequest request, RangeResponse reply)
    {
        var filtered =
            request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision;
        if (request.SortTarget == SortTarget.Key || request.SortOrder != SortOrder.None || !reply.More || filtered != 0)
        {
            return;
        }

        for (var i = 0; i < reply.Kvs.Count; i++)
        {
            reply.Kvs[i] = new KeyValue();
        }

        state.CountKnownDifference("sorted without an order, cut by a limit");
    }

    /// <summary>For the role root etcd shows the granted permissions, and PaxosStore shows all.</summary>
    internal static void RootRole(GeneratorState state, AuthRoleGetResponse reply)
    {
        reply.Perm.Clear();
        state.CountKnownDifference("permissions of the role root");
    }

    /// <summary>
    /// Reduces a range that ends before it starts to a single key. etcd's permission check for such a range depends on
    /// the shape of its interval tree.
    /// </summary>
    internal static ByteString ValidRangeEnd(GeneratorState state, ByteString key, ByteString end)
    {
        var open = end.Length == 1 && end[0] == 0;
        if (end.IsEmpty || open || end.Span.SequenceCompareTo(key.Span) > 0)
        {
            return end;
        }

        state.CountKnownDifference("permission for a range without keys");
        return ByteString.Empty;
    }

    /// <summary>
    /// Clears ignore_value and ignore_lease. Both read the key, and etcd does not check the read permission.
    /// </summary>
    internal static PutRequest ClearIgnoreFlags(GeneratorState state, PutRequest put)
    {
        if (put.IgnoreValue || put.IgnoreLease)
        {
            state.CountKnownDifference("permission to keep a value or lease");
        }

        put.IgnoreValue = put.IgnoreLease = false;
        return put;
    }

    /// <summary>
    /// Returns a transaction without the parts whose permissions etcd does not check: nested transactions
    /// (CVE-2026-33343), and puts that read the old value or attach a lease. It is never empty, because etcd checks
    /// no caller for an empty transaction.
    /// </summary>
    internal static TxnRequest TxnThatEtcdAuthorizes(GeneratorState state, KvGenerator keys)
    {
        var txn = keys.Txn(depth: 3);
        state.CountKnownDifference("permission for transactions inside transactions (none sent)");
        foreach (var compare in txn.Compare)
        {
            compare.RangeEnd = ValidRangeEnd(state, compare.Key, compare.RangeEnd);
        }

        foreach (var op in txn.Success.Concat(txn.Failure))
        {
            if (op.RequestPut is { } put)
            {
                PlainPut(state, put);
            }

            if (op.RequestRange is { } range)
            {
                range.RangeEnd = ValidRangeEnd(state, range.Key, range.RangeEnd);
            }

            if (op.RequestDeleteRange is { } delete)
            {
                delete.RangeEnd = ValidRangeEnd(state, delete.Key, delete.RangeEnd);
            }
        }

        if (txn.Compare.Count + txn.Success.Count + txn.Failure.Count > 0)
        {
            return txn;
        }

        txn.Success.Add(new RequestOp { RequestRange = keys.Range(insideTxn: true) });
        state.CountKnownDifference("caller of an empty transaction");
        return txn;
    }

    private static void PlainPut(GeneratorState state, PutRequest put)
    {
        ClearIgnoreFlags(state, put);
        if (put.PrevKv || put.Lease != 0)
        {
            state.CountKnownDifference("permission for prev_kv and leases of puts inside transactions");
        }

        put.PrevKv = false;
        put.Lease = 0;
    }
}
