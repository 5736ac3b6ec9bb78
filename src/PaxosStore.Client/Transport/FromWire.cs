using Etcdserverpb;
using Mvccpb;

namespace PaxosStore.Client.Transport;

/// <summary>Translates etcd's messages to results.</summary>
internal static class FromWire
{
    internal static RangeResult Range(ReadOnlySpan<byte> reply) => Range(RangeResponse.Parser.ParseFrom(reply));

    internal static RangeResult Range(RangeResponse reply) => Range(reply, reply.Header.Revision);

    internal static RangeResult Range(RangeResponse reply, long revision)
    {
        var entries = new Entry[reply.Kvs.Count];
        for (var i = 0; i < entries.Length; i++)
        {
            entries[i] = Entry(reply.Kvs[i]);
        }

        return new RangeResult(revision, entries, reply.Count, reply.More);
    }

    internal static PutResult Put(PutResponse reply, long revision) => new(revision, OptionalEntry(reply.PrevKv));

    internal static DeleteResult Delete(DeleteRangeResponse reply, long revision) =>
        new(revision, reply.Deleted, [.. reply.PrevKvs.Select(Entry)]);

    internal static TransactionResult Transaction(TxnResponse reply)
    {
        var revision = reply.Header.Revision;
        return new TransactionResult(
            revision,
            reply.Succeeded,
            [.. reply.Responses.Select(step => Step(step, revision))]
        );
    }

    internal static WatchEvent Event(Event change) =>
        new((WatchEventKind)change.Type, Entry(change.Kv), OptionalEntry(change.PrevKv));

    private static OperationResult Step(ResponseOp step, long revision) =>
        step.ResponseCase switch
        {
            ResponseOp.ResponseOneofCase.ResponseRange => Range(step.ResponseRange, revision),
            ResponseOp.ResponseOneofCase.ResponsePut => Put(step.ResponsePut, revision),
            _ => Delete(step.ResponseDeleteRange, revision),
        };

    private static Entry? OptionalEntry(KeyValue? pair) => pair is null ? null : Entry(pair);

    private static Entry Entry(KeyValue pair) =>
        Client.Entry.Of(
            pair.Key.Memory,
            pair.Value.Memory,
            pair.CreateRevision,
            pair.ModRevision,
            pair.Version,
            pair.Lease
        );
}
