using System.Collections.Immutable;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Kv.Keys;
using KeyValue = PaxosStore.Kv.Primitives.KeyValue;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>Translates results of the store to etcd's replies. Keys and values are shared, never copied.</summary>
internal static class FromKv
{
    internal static RangeResponse ToReply(RangeResult result)
    {
        var reply = new RangeResponse { More = result.More, Count = result.Count };
        Add(reply.Kvs, result.Kvs);
        return reply;
    }

    internal static PutResponse ToReply(PutResult result)
    {
        var reply = new PutResponse();
        if (result.Previous is { } previous)
        {
            reply.PrevKv = ToWire(previous);
        }

        return reply;
    }

    internal static DeleteRangeResponse ToReply(DeleteRangeResult result)
    {
        var reply = new DeleteRangeResponse { Deleted = result.Deleted };
        Add(reply.PrevKvs, result.Previous);
        return reply;
    }

    /// <summary>
    /// Builds the reply to a transaction. Inner replies carry the old revision before the first change, and the new
    /// revision from then on. Nested transactions carry no revision.
    /// </summary>
    /// <param name="result">The transaction's result.</param>
    /// <param name="revision">The store's revision after the transaction.</param>
    internal static TxnResponse ToReply(TxnResult result, long revision)
    {
        var running = HasChanges(result) ? revision - 1 : revision;
        return ToReply(result, ref running, revision);
    }

    private static TxnResponse ToReply(TxnResult result, ref long running, long final)
    {
        var reply = new TxnResponse { Header = new ResponseHeader(), Succeeded = result.Succeeded };
        foreach (var op in result.Responses)
        {
            if (op is not TxnResult && HasChanges(op))
            {
                running = final;
            }

            reply.Responses.Add(Inner(op, ref running, final));
        }

        return reply;
    }

    private static ResponseOp Inner(KvOpResult op, ref long running, long final)
    {
        switch (op)
        {
            case RangeResult range:
                var ranged = ToReply(range);
                ranged.Header = new ResponseHeader { Revision = running };
                return new ResponseOp { ResponseRange = ranged };
            case PutResult put:
                var written = ToReply(put);
                written.Header = new ResponseHeader { Revision = running };
                return new ResponseOp { ResponsePut = written };
            case DeleteRangeResult delete:
                var deleted = ToReply(delete);
                deleted.Header = new ResponseHeader { Revision = running };
                return new ResponseOp { ResponseDeleteRange = deleted };
            case TxnResult txn:
                return new ResponseOp { ResponseTxn = ToReply(txn, ref running, final) };
            default:
                throw new InvalidOperationException($"No reply for {op.GetType().Name}.");
        }
    }

    private static bool HasChanges(KvOpResult op) =>
        op switch
        {
            PutResult => true,
            DeleteRangeResult delete => delete.Deleted > 0,
            TxnResult txn => txn.Responses.Any(HasChanges),
            _ => false,
        };

    private static void Add(
        Google.Protobuf.Collections.RepeatedField<Mvccpb.KeyValue> target,
        ImmutableArray<KeyValue> kvs
    )
    {
        if (kvs.IsDefaultOrEmpty)
        {
            return;
        }

        target.Capacity = kvs.Length;
        foreach (var kv in kvs)
        {
            target.Add(ToWire(kv));
        }
    }

    internal static Mvccpb.KeyValue ToWire(KeyValue kv) =>
        new()
        {
            Key = UnsafeByteOperations.UnsafeWrap(kv.Key),
            Value = UnsafeByteOperations.UnsafeWrap(kv.Value),
            CreateRevision = kv.CreateRevision,
            ModRevision = kv.ModRevision,
            Version = kv.Version,
            Lease = kv.Lease,
        };
}
