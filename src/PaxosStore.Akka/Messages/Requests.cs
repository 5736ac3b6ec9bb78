using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Messages;

/// <summary>A request with one reply. The facade runs the requests of each sender in order.</summary>
public abstract record StoreRequest : StoreMessage
{
    private protected StoreRequest() { }

    /// <summary>
    /// The outcome to report if no result arrives: a read changed nothing, but a write may have been applied.
    /// </summary>
    internal Outcome OutcomeWithoutResult => this is Get ? Outcome.DidNotHappen : Outcome.Unknown;

    internal abstract Task<StoreMessage> RunAsync(IPaxosStoreClient store);
}

/// <summary>A request whose reply is a <typeparamref name="TReply"/> or a <see cref="RequestFailed"/>.</summary>
public abstract record StoreRequest<TReply> : StoreRequest
    where TReply : StoreMessage
{
    private protected StoreRequest() { }
}

/// <summary>Reads a key, linearizably. To read a range, use <see cref="Txn"/>.</summary>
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

/// <summary>Sets the value of a key.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value.</param>
/// <param name="LeaseId">The lease to attach the key to; 0 for none.</param>
public sealed record Put(Bytes Key, Bytes Value, long LeaseId = 0) : StoreRequest<PutReply>
{
    internal override async Task<StoreMessage> RunAsync(IPaxosStoreClient store)
    {
        var result = await store.PutAsync(Operation.Put(Key, Value, LeaseId)).ConfigureAwait(false);
        return new PutReply(Key, result.Revision);
    }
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
    internal override async Task<StoreMessage> RunAsync(IPaxosStoreClient store)
    {
        var result = await store.CompareAndSetAsync(Key, ExpectedRevision, Value).ConfigureAwait(false);
        return new CompareAndSetReply(Key, result.Succeeded, result.Current, result.Revision);
    }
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
