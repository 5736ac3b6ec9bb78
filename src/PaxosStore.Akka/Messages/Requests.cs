using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Messages;

/// <summary>A request with one reply. The facade runs the requests of each sender in order.</summary>
public abstract record StoreRequest : StoreMessage
{
    private protected StoreRequest() { }

    /// <summary>
    /// The outcome to report if no result arrives: a read changed nothing, but a write may have been applied.
    /// </summary>
    internal Outcome OutcomeWithoutResult => this is Get or ListEntries ? Outcome.DidNotHappen : Outcome.Unknown;

    internal abstract Task<StoreMessage> RunAsync(IPaxosStoreClient store);
}

/// <summary>A request whose reply is a <typeparamref name="TReply"/> or a <see cref="RequestFailed"/>.</summary>
public abstract record StoreRequest<TReply> : StoreRequest
    where TReply : StoreMessage
{
    private protected StoreRequest() { }
}

/// <summary>Reads a key, linearizably. To read a range, use <see cref="ListEntries"/>.</summary>
/// <param name="Key">The key.</param>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Naming", "CA1716", Justification = "The usual name in Akka.NET.")]
public sealed record Get(Bytes Key) : StoreRequest<GetReply>
{
    internal override async Task<StoreMessage> RunAsync(IPaxosStoreClient store)
    {
        var result = await store.RangeAsync(Operation.Get(Key)).ConfigureAwait(false);
        return new GetReply(Key, result.Entries.SingleOrDefault(), result.Revision);
    }
}

/// <summary>Reads one page of a range, in the order of the keys. <see cref="ListReply.Next"/> continues it.</summary>
/// <param name="Range">The keys, such as <c>KeyRange.Prefix("jobs/")</c>.</param>
/// <param name="Limit">The most entries of a page; at least 1.</param>
public sealed record ListEntries(KeyRange Range, int Limit = 100) : StoreRequest<ListReply>
{
    /// <summary>The revision to read at; 0 for the current one.</summary>
    public long Revision { get; init; }

    internal override async Task<StoreMessage> RunAsync(IPaxosStoreClient store)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(Limit);
        var read = new RangeOperation(Range) { Limit = Limit, Revision = Revision };
        var result = await store.RangeAsync(read).ConfigureAwait(false);
        var revision = Revision > 0 ? Revision : result.Revision;
        if (!result.HasMore)
        {
            return new ListReply(result.Entries, Next: null, revision);
        }

        var rest = Range with { Start = (byte[])[.. result.Entries[^1].Key.Memory.Span, 0] };
        return new ListReply(result.Entries, this with { Range = rest, Revision = revision }, revision);
    }
}

/// <summary>Sets the value of a key.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="LeaseId">The lease to attach the key to; 0 for none.</param>
public sealed record Put(Bytes Key, Bytes Value, long LeaseId = 0) : StoreRequest<PutReply>
{
    /// <summary>
    /// Attaches the key to a new lease, so that it is deleted after this time unless a <see cref="RenewLease"/> comes
    /// first. The time is rounded up to whole seconds. Null keeps the key.
    /// </summary>
    public TimeSpan? TimeToLive { get; init; }

    internal override Task<StoreMessage> RunAsync(IPaxosStoreClient store) =>
        NewLease.RunAsync(store, TimeToLive, LeaseId, async leaseId =>
        {
            var result = await store.PutAsync(Operation.Put(Key, Value, leaseId)).ConfigureAwait(false);
            return new PutReply(Key, result.Revision) { LeaseId = leaseId };
        });
}

/// <summary>Restarts the time to live of a lease, and so of its keys.</summary>
/// <param name="LeaseId">The lease, from <see cref="PutReply.LeaseId"/> or <see cref="Entry.LeaseId"/>.</param>
public sealed record RenewLease(long LeaseId) : StoreRequest<RenewLeaseReply>
{
    internal override async Task<StoreMessage> RunAsync(IPaxosStoreClient store) =>
        new RenewLeaseReply(LeaseId, await store.RenewLeaseAsync(LeaseId).ConfigureAwait(false));
}

/// <summary>Deletes a key or a range of keys.</summary>
/// <param name="Range">The keys.</param>
public sealed record Delete(KeyRange Range) : StoreRequest<DeleteReply>
{
    internal override async Task<StoreMessage> RunAsync(IPaxosStoreClient store)
    {
        var result = await store.DeleteAsync(Range).ConfigureAwait(false);
        return new DeleteReply(Range, result.Deleted, result.Revision);
    }
}

/// <summary>Sets the value of a key if nobody has changed it since it was read.</summary>
/// <param name="Key">The key.</param>
/// <param name="ExpectedRevision">The key's <see cref="Entry.ModRevision"/>; 0 if the key must not exist.</param>
/// <param name="Value">The new value.</param>
public sealed record CompareAndSet(Bytes Key, long ExpectedRevision, Bytes Value) : StoreRequest<CompareAndSetReply>
{
    /// <inheritdoc cref="Put.TimeToLive"/>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The lease to attach the key to; 0 for none.</summary>
    public long LeaseId { get; init; }

    internal override Task<StoreMessage> RunAsync(IPaxosStoreClient store) =>
        NewLease.RunAsync(store, TimeToLive, LeaseId, async leaseId =>
        {
            // The store remembers only small replies for retries, so a success reads the key without its value.
            var transaction = Transaction
                .If(Condition.ModRevision(Key, ExpectedRevision))
                .Then(Operation.Put(Key, Value, leaseId), new RangeOperation(Key) { KeysOnly = true })
                .Else(Operation.Get(Key));
            var result = await store.CommitAsync(transaction).ConfigureAwait(false);
            var stored = ((RangeResult)result.Results[^1]).Entries.SingleOrDefault();
            var current = result.Succeeded ? stored! with { Value = Value, LeaseId = leaseId } : stored;
            return new CompareAndSetReply(Key, result.Succeeded, current, result.Revision);
        });
}

/// <summary>Runs a transaction.</summary>
/// <param name="Transaction">The conditions and both branches.</param>
public sealed record Txn(Transaction Transaction) : StoreRequest<TxnReply>
{
    internal override async Task<StoreMessage> RunAsync(IPaxosStoreClient store)
    {
        var result = await store.CommitAsync(Transaction).ConfigureAwait(false);
        return new TxnReply(result.Succeeded, result.Results, result.Revision);
    }
}
