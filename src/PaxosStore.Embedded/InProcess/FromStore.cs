using System.Diagnostics;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using StoreError = PaxosStore.Client.StoreError;

namespace PaxosStore.Embedded.InProcess;

/// <summary>Translates the store's results and errors for the client.</summary>
internal static class FromStore
{
    internal static Client.TransactionResult Transaction(TxnResult result, long revision) =>
        new(revision, result.Succeeded, [.. result.Responses.Select(step => Result(step, revision))]);

    internal static Client.OperationResult Result(KvOpResult result, long revision) =>
        result switch
        {
            RangeResult range => new Client.RangeResult(
                revision,
                [.. range.Kvs.Select(Entry)],
                range.Count,
                range.More
            ),
            PutResult put => new Client.PutResult(revision, OptionalEntry(put.Previous)),
            DeleteRangeResult delete => new Client.DeleteResult(
                revision,
                delete.Deleted,
                [.. delete.Previous.Select(Entry)]
            ),
            _ => throw new UnreachableException("The client sends no nested transactions."),
        };

    internal static Client.WatchEvent Event(KvEvent change, bool withPrevious) =>
        new(
            change.IsDelete ? Client.WatchEventKind.Delete : Client.WatchEventKind.Put,
            Entry(change.Kv),
            withPrevious ? OptionalEntry(change.Previous) : null
        );

    internal static Client.PaxosStoreException Error(KvException cause)
    {
        var (error, advice) = cause.Code switch
        {
            KvErrorCode.Compacted => (StoreError.Compacted, "Read again at the current revision."),
            KvErrorCode.FutureRevision => (StoreError.FutureRevision, "Read at the current revision."),
            KvErrorCode.LeaseNotFound => (StoreError.LeaseNotFound, "Create a new lease."),
            KvErrorCode.NoSpace => (StoreError.NoSpace, "Delete keys and compact, or raise the quota."),
            KvErrorCode.RequestTooLarge or KvErrorCode.TooCostly => (StoreError.InvalidRequest, "Split the request."),
            KvErrorCode.UserEmpty or KvErrorCode.AuthFailed => (StoreError.Unauthenticated, "Set the option User."),
            KvErrorCode.PermissionDenied => (StoreError.PermissionDenied, "Check the user's roles."),
            KvErrorCode.Corrupt => (StoreError.ServerError, "Check the alarms with paxosctl."),
            _ => (StoreError.Unavailable, "Check that a majority of members runs."),
        };
        var outcome = cause.Outcome == KvOutcome.Unknown ? Client.Outcome.Unknown : Client.Outcome.DidNotHappen;
        return new Client.PaxosStoreException(error, outcome, $"{cause.Message} {advice}", cause)
        {
            CompactRevision = cause.CompactRevision,
        };
    }

    private static Client.Entry? OptionalEntry(KeyValue? pair) => pair is null ? null : Entry(pair);

    private static Client.Entry Entry(KeyValue pair) =>
        new(pair.Key, pair.Value)
        {
            CreateRevision = pair.CreateRevision,
            ModRevision = pair.ModRevision,
            Version = pair.Version,
            LeaseId = pair.Lease,
        };
}
