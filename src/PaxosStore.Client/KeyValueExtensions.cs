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
    /// Sets a key that the store deletes after a time, rounded up to whole seconds, unless a later put replaces it.
    /// Each call creates a lease; let keys that expire together share one.
    /// </summary>
    public static async Task<PutResult> PutAsync(
        this IPaxosStoreClient store,
        Bytes key,
        Bytes value,
        TimeSpan timeToLive,
        CancellationToken cancellationToken = default
    )
    {
        var lease = await store.GrantLeaseAsync(timeToLive, cancellationToken).ConfigureAwait(false);
        return await store.PutAsync(Operation.Put(key, value, lease.Id), cancellationToken).ConfigureAwait(false);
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
    public static async Task<CompareAndSetResult> CompareAndSetAsync(
        this IPaxosStoreClient store,
        Bytes key,
        long expectedRevision,
        Bytes value,
        CancellationToken cancellationToken = default
    )
    {
        // On success, read the key without its value, to keep the reply small enough for the store to cache for
        // retries.
        var transaction = Transaction
            .If(Condition.ModRevision(key, expectedRevision))
            .Then(Operation.Put(key, value), new RangeOperation(key) { KeysOnly = true })
            .Else(Operation.Get(key));
        var result = await store.CommitAsync(transaction, cancellationToken).ConfigureAwait(false);
        var current = ((RangeResult)result.Results[^1]).Entries.SingleOrDefault();
        if (result.Succeeded)
        {
            current = current! with { Value = value };
        }

        return new CompareAndSetResult(result.Revision, result.Succeeded, current);
    }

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
}
