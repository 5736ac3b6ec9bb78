namespace PaxosStore.Client;

/// <summary>Helpers that keep long-running operations going while the store is unavailable.</summary>
internal static class Outages
{
    internal static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>Repeats an idempotent request until the store answers it.</summary>
    internal static async Task<T> RetryAsync<T>(Func<Task<T>> request, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await request().ConfigureAwait(false);
            }
            catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
            {
                await Task.Delay(RetryDelay, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Waits until a range may have changed after a revision. The caller must read again to find out.
    /// </summary>
    internal static async Task WaitForChangeAsync(
        this IPaxosStoreClient store,
        KeyRange range,
        long revision,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await foreach (var _ in store.WatchAsync(range, revision + 1, cancellationToken).ConfigureAwait(false))
            {
                return;
            }
        }
        catch (PaxosStoreException e) when (e.Error is StoreError.Compacted or StoreError.Unavailable)
        {
            await Task.Delay(RetryDelay, cancellationToken).ConfigureAwait(false);
        }
    }
}
