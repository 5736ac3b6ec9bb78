using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace PaxosStore.Client;

/// <summary>Convenience methods for reading, writing and watching keys.</summary>
public static class KeyValueExtensions
{
    private const int PageSize = 500;

    /// <summary>Returns the entry of a key, or null if the key does not exist.</summary>
    public static async Task<Entry?> GetAsync(
        this IPaxosStoreClient store,
        Bytes key,
        CancellationToken cancellationToken = default
    )
    {
        var result = await store.RangeAsync(new RangeOperation(key), cancellationToken).ConfigureAwait(false);
        return result.Entries.SingleOrDefault();
    }

    /// <summary>Returns the value of a key as text, or null if the key does not exist.</summary>
    public static async Task<string?> GetStringAsync(
        this IPaxosStoreClient store,
        Bytes key,
        CancellationToken cancellationToken = default
    )
    {
        var entry = await store.GetAsync(key, cancellationToken).ConfigureAwait(false);
        return entry?.Value.ToString();
    }

    /// <summary>
    /// Deserializes the value of a key from JSON. Returns the type's default if the key does not exist.
    /// </summary>
    [RequiresUnreferencedCode(Bytes.JsonNeedsReflection)]
    [RequiresDynamicCode(Bytes.JsonNeedsReflection)]
    public static async Task<T?> GetJsonAsync<T>(
        this IPaxosStoreClient store,
        Bytes key,
        CancellationToken cancellationToken = default
    )
    {
        var entry = await store.GetAsync(key, cancellationToken).ConfigureAwait(false);
        return entry is null ? default : entry.Value.ReadJson<T>();
    }

    /// <summary>
    /// Deserializes the value of a key from JSON, without reflection. Returns the type's default if the key does not
    /// exist.
    /// </summary>
    public static async Task<T?> GetJsonAsync<T>(
        this IPaxosStoreClient store,
        Bytes key,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken = default
    )
    {
        var entry = await store.GetAsync(key, cancellationToken).ConfigureAwait(false);
        return entry is null ? default : entry.Value.ReadJson(type);
    }

    /// <summary>Sets the value of a key.</summary>
    public static Task<PutResult> PutAsync(
        this IPaxosStoreClient store,
        Bytes key,
        Bytes value,
        CancellationToken cancellationToken = default
    ) => store.PutAsync(new PutOperation(key, value), cancellationToken);

    /// <summary>Sets a key and attaches it to a lease. The key is deleted when the lease ends.</summary>
    public static Task<PutResult> PutAsync(
        this IPaxosStoreClient store,
        Bytes key,
        Bytes value,
        StoreLease lease,
        CancellationToken cancellationToken = default
    ) => store.PutAsync(Operation.Put(key, value, lease.Id), cancellationToken);

    /// <summary>
    /// Sets a key that the store deletes after a time, rounded up to whole seconds, unless <see cref="RenewAsync"/> or
    /// another put comes first.
    /// </summary>
    public static Task<PutResult> PutAsync(
        this IPaxosStoreClient store,
        Bytes key,
        Bytes value,
        TimeSpan timeToLive,
        CancellationToken cancellationToken = default
    ) => store.PutAsync(new PutOperation(key, value) { TimeToLive = timeToLive }, cancellationToken);

    /// <summary>
    /// Restarts the time to live of a key, if nobody has changed the key since a revision. The key keeps its revision,
    /// and watchers see nothing. The user needs the permissions to read and to write the key.
    /// </summary>
    /// <param name="store">The client.</param>
    /// <param name="key">The key.</param>
    /// <param name="revision">The revision of your write, which is the key's <see cref="Entry.ModRevision"/>.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>
    /// True if the key does not expire for its whole time to live, counted from this call. False if it has expired, or
    /// if somebody has deleted or written it.
    /// </returns>
    /// <exception cref="PaxosStoreException">
    /// <see cref="StoreError.FailedPrecondition"/> if the write of that revision gave the key no time to live.
    /// </exception>
    public static async Task<bool> RenewAsync(
        this IPaxosStoreClient store,
        Bytes key,
        long revision,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(revision);
        var entry = await store.GetAsync(key, cancellationToken).ConfigureAwait(false);
        if (entry is null || entry.ModRevision != revision)
        {
            return false;
        }

        if (entry.LeaseId == 0)
        {
            throw new PaxosStoreException(
                StoreError.FailedPrecondition,
                Outcome.DidNotHappen,
                "The key has no time to live that could be renewed. Write it with one."
            );
        }

        // Somebody may delete the key between the two requests. For the caller that is the same as a delete just after
        // the renewal. A rival that then takes the key gets another lease, which this request leaves alone.
        return await store.RenewLeaseAsync(entry.LeaseId, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Sets the value of a key to an object's JSON.</summary>
    [RequiresUnreferencedCode(Bytes.JsonNeedsReflection)]
    [RequiresDynamicCode(Bytes.JsonNeedsReflection)]
    public static Task<PutResult> PutJsonAsync<T>(
        this IPaxosStoreClient store,
        Bytes key,
        T value,
        CancellationToken cancellationToken = default
    ) => store.PutAsync(key, Bytes.Json(value), cancellationToken);

    /// <summary>Sets the value of a key to an object's JSON, without reflection.</summary>
    public static Task<PutResult> PutJsonAsync<T>(
        this IPaxosStoreClient store,
        Bytes key,
        T value,
        JsonTypeInfo<T> type,
        CancellationToken cancellationToken = default
    ) => store.PutAsync(key, Bytes.Json(value, type), cancellationToken);

    /// <summary>Deletes a key or a range of keys.</summary>
    public static Task<DeleteResult> DeleteAsync(
        this IPaxosStoreClient store,
        KeyRange range,
        CancellationToken cancellationToken = default
    ) => store.DeleteAsync(new DeleteOperation(range), cancellationToken);

    /// <summary>
    /// Sets a key if its <see cref="Entry.ModRevision"/> equals the expected revision. Pass 0 to set the key only if it
    /// does not exist.
    /// </summary>
    public static Task<CompareAndSetResult> CompareAndSetAsync(
        this IPaxosStoreClient store,
        Bytes key,
        long expectedRevision,
        Bytes value,
        CancellationToken cancellationToken = default
    ) => PutIfAsync(store, new PutOperation(key, value), expectedRevision, cancellationToken);

    /// <summary>
    /// Sets a key that expires, if its <see cref="Entry.ModRevision"/> equals the expected revision. With 0, this takes
    /// a key that nobody has. Keep the key by passing the result's revision to <see cref="RenewAsync"/>.
    /// </summary>
    public static Task<CompareAndSetResult> CompareAndSetAsync(
        this IPaxosStoreClient store,
        Bytes key,
        long expectedRevision,
        Bytes value,
        TimeSpan timeToLive,
        CancellationToken cancellationToken = default
    ) =>
        PutIfAsync(
            store,
            new PutOperation(key, value) { TimeToLive = timeToLive },
            expectedRevision,
            cancellationToken
        );

    /// <summary>
    /// Lists a range of any size in key order. All pages are read at the same revision, by default the current one.
    /// </summary>
    public static async IAsyncEnumerable<Entry> ListAsync(
        this IPaxosStoreClient store,
        KeyRange range,
        long revision = 0,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        await foreach (var page in store.ReadPagesAsync(range, revision, cancellationToken).ConfigureAwait(false))
        {
            foreach (var entry in page.Entries)
            {
                yield return entry;
            }
        }
    }

    /// <summary>
    /// Yields the current state of a range, and then its state after each batch of changes. A transaction is never
    /// split. After a compaction or a restore of the store, the next state reports the difference to the last one, so
    /// changes in between can be skipped. The range is kept in memory.
    /// </summary>
    /// <exception cref="PaxosStoreException">
    /// The store refuses the request, or is unavailable at the start. Later outages only delay the next state.
    /// </exception>
    public static IAsyncEnumerable<RangeState> ObserveAsync(
        this IPaxosStoreClient store,
        KeyRange range,
        CancellationToken cancellationToken = default
    ) => RangeObserver.RunAsync(store, range, cancellationToken);

    /// <summary>
    /// Yields each change once, in order, starting at <c>fromRevision</c>. If that is 0, yields only changes made after
    /// enumeration begins.
    /// </summary>
    /// <exception cref="PaxosStoreException">
    /// <see cref="StoreError.Compacted"/> if compaction removed changes before the watch reported them.
    /// </exception>
    public static async IAsyncEnumerable<WatchEvent> WatchAsync(
        this IPaxosStoreClient store,
        KeyRange range,
        long fromRevision = 0,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var request = new WatchRequest(range) { FromRevision = fromRevision };
        await foreach (var batch in store.WatchAsync(request, cancellationToken).ConfigureAwait(false))
        {
            foreach (var change in batch.Events)
            {
                yield return change;
            }
        }
    }

    internal static async IAsyncEnumerable<RangeResult> ReadPagesAsync(
        this IPaxosStoreClient store,
        KeyRange range,
        long revision,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var request = new RangeOperation(range) { Limit = PageSize, Revision = revision };
            var page = await store.RangeAsync(request, cancellationToken).ConfigureAwait(false);
            yield return page;
            if (!page.HasMore)
            {
                yield break;
            }

            byte[] nextKey = [.. page.Entries[^1].Key.Memory.Span, 0];
            range = range with { Start = nextKey };
            revision = revision > 0 ? revision : page.Revision;
        }
    }

    private static async Task<CompareAndSetResult> PutIfAsync(
        IPaxosStoreClient store,
        PutOperation put,
        long expectedRevision,
        CancellationToken cancellationToken
    )
    {
        // On success, read the key without its value, to keep the reply small enough for the store to cache for
        // retries.
        var transaction = Transaction
            .If(Condition.ModRevision(put.Key, expectedRevision))
            .Then(put, new RangeOperation(put.Key) { KeysOnly = true })
            .Else(Operation.Get(put.Key));
        var result = await store.CommitAsync(transaction, cancellationToken).ConfigureAwait(false);
        var current = ((RangeResult)result.Results[^1]).Entries.SingleOrDefault();
        if (result.Succeeded)
        {
            current = current! with { Value = put.Value };
        }

        return new CompareAndSetResult(result.Revision, result.Succeeded, current);
    }
}
