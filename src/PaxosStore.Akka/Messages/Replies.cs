using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Messages;

/// <summary>The reply to <see cref="Get"/>.</summary>
/// <param name="Key">The key.</param>
/// <param name="Entry">The entry; null if the key does not exist.</param>
/// <param name="Revision">The store's revision.</param>
public sealed record GetReply(Bytes Key, Entry? Entry, long Revision) : StoreMessage;

/// <summary>The reply to <see cref="Put"/>.</summary>
/// <param name="Key">The key.</param>
/// <param name="Revision">The revision of the put.</param>
public sealed record PutReply(Bytes Key, long Revision) : StoreMessage;

/// <summary>The reply to <see cref="ListEntries"/>.</summary>
/// <param name="Entries">The entries of one page.</param>
/// <param name="Next">The request for the next page, at the same revision; null after the last page.</param>
/// <param name="Revision">The revision of all pages. To follow the range, subscribe from the next one.</param>
public sealed record ListReply(IReadOnlyList<Entry> Entries, ListEntries? Next, long Revision) : StoreMessage;

/// <summary>The reply to <see cref="Renew"/>.</summary>
/// <param name="Key">The key.</param>
/// <param name="Renewed">False if the key has expired, or if somebody has deleted or written it.</param>
public sealed record RenewReply(Bytes Key, bool Renewed) : StoreMessage;

/// <summary>The reply to <see cref="Delete"/>.</summary>
/// <param name="Range">The keys.</param>
/// <param name="Deleted">The number of deleted keys.</param>
/// <param name="Revision">The store's revision after the request.</param>
public sealed record DeleteReply(KeyRange Range, long Deleted, long Revision) : StoreMessage;

/// <summary>The reply to <see cref="CompareAndSet"/>.</summary>
/// <param name="Key">The key.</param>
/// <param name="Succeeded">Whether the value was set.</param>
/// <param name="Current">The entry after the request; null if the key does not exist.</param>
/// <param name="Revision">The store's revision after the request.</param>
public sealed record CompareAndSetReply(Bytes Key, bool Succeeded, Entry? Current, long Revision) : StoreMessage;

/// <summary>The reply to <see cref="Txn"/>.</summary>
/// <param name="Succeeded">Whether all conditions held.</param>
/// <param name="Results">One result for each operation of the branch that ran.</param>
/// <param name="Revision">The store's revision after the request.</param>
public sealed record TxnReply(bool Succeeded, IReadOnlyList<OperationResult> Results, long Revision) : StoreMessage;

/// <summary>A request failed, or a subscription ended with an error.</summary>
/// <param name="Error">The reason.</param>
/// <param name="Outcome">Whether the request may have changed the store.</param>
/// <param name="Message">The description.</param>
/// <param name="CompactRevision">The oldest available revision, if compaction ended a subscription.</param>
public sealed record RequestFailed(StoreError Error, Outcome Outcome, string Message, long CompactRevision = 0)
    : StoreMessage
{
    /// <summary>Converts the failure to the client's exception.</summary>
    public PaxosStoreException ToException() => new(Error, Outcome, Message) { CompactRevision = CompactRevision };

    internal static RequestFailed From(Exception error, Outcome fallback) =>
        error switch
        {
            PaxosStoreException e => new(e.Error, e.Outcome, e.Message, e.CompactRevision),
            ArgumentException => new(StoreError.InvalidRequest, Outcome.DidNotHappen, error.Message),
            _ => new(StoreError.Unavailable, fallback, error.Message),
        };
}
