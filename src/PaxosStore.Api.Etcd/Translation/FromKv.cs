using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Kv.Keys;
using KeyValue = PaxosStore.Kv.Primitives.KeyValue;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>Translates results of the store to etcd's replies. Keys and values are shared, never copied.</summary>
internal static class FromKv
{
    /// <summary>
    /// Builds a reply. The inner replies of a transaction carry the old revision before the first change, and the new
    /// revision from then on. Nested transactions carry no revision.
    /// </summary>
    internal static EtcdReply ToReply(KvOpResult result, ResponseHeader header)
    {
        var running = HasChanges(result) ? header.Revision - 1 : header.Revision;
        return ToReply(result, header, ref running, final: header.Revision);
    }

    private static EtcdReply ToReply(KvOpResult result, ResponseHeader header, ref long running, long final) =>
        result switch
        {
            KeySelection range => ToReply(range, header),
            RangeResult range => ToReply(new KeySelection(range.Kvs, range.More, range.Count), header),
            PutResult put => new EtcdReply(new PutResponse { Header = header })
            {
                Field = PutResponse.PrevKvFieldNumber,
                Records = put.Previous is { } previous ? [previous] : [],
            },
            DeleteRangeResult delete => new EtcdReply(
                new DeleteRangeResponse { Header = header, Deleted = delete.Deleted }
            )
            {
                Field = DeleteRangeResponse.PrevKvsFieldNumber,
                Records = delete.Previous.IsDefault ? [] : delete.Previous,
            },
            TxnResult txn => new EtcdReply(new TxnResponse { Header = header, Succeeded = txn.Succeeded })
            {
                Field = TxnResponse.ResponsesFieldNumber,
                Children = ToInnerReplies(txn, ref running, final),
            },
            _ => throw new InvalidOperationException($"No reply for {result.GetType().Name}."),
        };

    internal static EtcdReply ToReply(KeySelection range, ResponseHeader header) =>
        new(new RangeResponse { Header = header })
        {
            Field = RangeResponse.KvsFieldNumber,
            Records = range.Kvs,
            Tail = new RangeResponse { More = range.More, Count = range.Count },
            Keys = new RevisionKeys(range, header.Revision),
        };

    private static EtcdReply[] ToInnerReplies(TxnResult txn, ref long running, long final)
    {
        var replies = new EtcdReply[txn.Responses.Length];
        for (var i = 0; i < replies.Length; i++)
        {
            var op = txn.Responses[i];
            if (op is not TxnResult && HasChanges(op))
            {
                running = final;
            }

            var header = new ResponseHeader { Revision = op is TxnResult ? 0 : running };
            replies[i] = new EtcdReply(new ResponseOp())
            {
                Field = op switch
                {
                    PutResult => ResponseOp.ResponsePutFieldNumber,
                    DeleteRangeResult => ResponseOp.ResponseDeleteRangeFieldNumber,
                    TxnResult => ResponseOp.ResponseTxnFieldNumber,
                    _ => ResponseOp.ResponseRangeFieldNumber,
                },
                Children = [ToReply(op, header, ref running, final)],
            };
        }

        return replies;
    }

    private static bool HasChanges(KvOpResult op) =>
        op switch
        {
            PutResult => true,
            DeleteRangeResult delete => delete.Deleted > 0,
            TxnResult txn => txn.Responses.Any(HasChanges),
            _ => false,
        };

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
