using Etcdserverpb;
using Google.Protobuf;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>
/// Enforces etcd's rule that a transaction branch must not put a key twice, or put a key that it deletes. Both branches
/// are checked. The two branches of a nested transaction are mutually exclusive, so they may overlap.
/// <para>The check reproduces two gaps in etcd. First, a nested put is compared only with the deletes of its parents
/// and earlier siblings, so a later sibling may delete the same key. Second, a range end of one zero byte is treated as
/// an ordinary key, so an open-ended delete never conflicts.</para>
/// </summary>
internal static class DuplicateKeys
{
    internal static void Check(IReadOnlyList<RequestOp> ops)
    {
        // Fast path: a single operation cannot conflict unless it is a nested transaction.
        if (ops.Count == 0 || (ops.Count == 1 && ops[0].RequestCase != RequestOp.RequestOneofCase.RequestTxn))
        {
            return;
        }

        Collect(ops);
    }

    private static Writes Collect(IReadOnlyList<RequestOp> ops)
    {
        var writes = new Writes([], []);
        foreach (var op in ops)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestDeleteRange)
            {
                writes.Deletes.Add(op.RequestDeleteRange);
            }
        }

        foreach (var op in ops)
        {
            if (op.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
            {
                AddNested(writes, op.RequestTxn);
            }
        }

        foreach (var op in ops)
        {
            if (op.RequestCase != RequestOp.RequestOneofCase.RequestPut)
            {
                continue;
            }

            if (writes.Deleted(op.RequestPut.Key) || !writes.Puts.Add(op.RequestPut.Key))
            {
                throw EtcdErrors.DuplicateKey;
            }
        }

        return writes;
    }

    private static void AddNested(Writes writes, TxnRequest nested)
    {
        var success = Collect(nested.Success);
        var failure = Collect(nested.Failure);
        foreach (var key in success.Puts)
        {
            if (writes.Deleted(key) || !writes.Puts.Add(key))
            {
                throw EtcdErrors.DuplicateKey;
            }
        }

        foreach (var key in failure.Puts)
        {
            if (writes.Deleted(key))
            {
                throw EtcdErrors.DuplicateKey;
            }

            if (!writes.Puts.Add(key) && !success.Puts.Contains(key))
            {
                throw EtcdErrors.DuplicateKey;
            }
        }

        writes.Deletes.AddRange(success.Deletes);
        writes.Deletes.AddRange(failure.Deletes);
    }

    private sealed record Writes(HashSet<ByteString> Puts, List<DeleteRangeRequest> Deletes)
    {
        internal bool Deleted(ByteString key)
        {
            foreach (var delete in Deletes)
            {
                var fromStart = key.Span.SequenceCompareTo(delete.Key.Span);
                if (
                    delete.RangeEnd.IsEmpty
                        ? fromStart == 0
                        : fromStart >= 0 && key.Span.SequenceCompareTo(delete.RangeEnd.Span) < 0
                )
                {
                    return true;
                }
            }

            return false;
        }
    }
}
