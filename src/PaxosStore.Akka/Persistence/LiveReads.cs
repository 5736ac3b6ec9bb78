using System.Runtime.CompilerServices;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>Keeps live queries going through outages and compactions.</summary>
internal static class LiveReads
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(200);

    /// <summary>Repeats a read until the store answers it.</summary>
    public static async Task<T> RetryAsync<T>(Func<Task<T>> read, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await read().ConfigureAwait(false);
            }
            catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
            {
                await Task.Delay(RetryDelay, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <inheritdoc cref="RetryAsync{T}"/>
    public static Task RetryAsync(Func<Task> request, CancellationToken cancellationToken) =>
        RetryAsync(
            async () =>
            {
                await request().ConfigureAwait(false);
                return true;
            },
            cancellationToken
        );

    /// <summary>Yields the changes after a revision. When it ends, the caller must read the keys again.</summary>
    public static async IAsyncEnumerable<WatchEvent> WatchAsync(
        IPaxosStoreClient client,
        KeyRange range,
        long revision,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var changes = client.WatchAsync(range, revision + 1, cancellationToken).GetAsyncEnumerator(cancellationToken);
        await using (changes.ConfigureAwait(false))
        {
            while (await TryMoveNextAsync().ConfigureAwait(false))
            {
                yield return changes.Current;
            }
        }

        async Task<bool> TryMoveNextAsync()
        {
            try
            {
                return await changes.MoveNextAsync().ConfigureAwait(false);
            }
            catch (PaxosStoreException e) when (e.Error is StoreError.Compacted or StoreError.Unavailable)
            {
                await Task.Delay(RetryDelay, cancellationToken).ConfigureAwait(false);
                return false;
            }
        }
    }
}
