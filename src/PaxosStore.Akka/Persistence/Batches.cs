using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>Sends many operations in few transactions.</summary>
internal static class Batches
{
    /// <summary>Reads a few ranges at one revision.</summary>
    public static async Task<RangeResult[]> ReadTogetherAsync(
        this IPaxosStoreClient client,
        RangeOperation[] reads,
        CancellationToken cancellationToken
    )
    {
        var result = await client.CommitAsync(Transaction.Of([.. reads]), cancellationToken).ConfigureAwait(false);
        return [.. result.Results.Cast<RangeResult>()];
    }

    /// <summary>Reads any number of ranges, at different revisions. The results keep their order.</summary>
    public static async Task<IEnumerable<RangeResult>> ReadAllAsync(
        this IPaxosStoreClient client,
        IEnumerable<KeyRange> ranges,
        CancellationToken cancellationToken
    )
    {
        var pages = ranges.Select(Operation.Get).Chunk(Writer.MaxOperations);
        return (await Task.WhenAll(pages.Select(ReadPageAsync)).ConfigureAwait(false)).SelectMany(results => results);

        async Task<List<RangeResult>> ReadPageAsync(RangeOperation[] page)
        {
            List<RangeResult> results = [];
            await SendAsync(page, ReadAsync).ConfigureAwait(false);
            return results;

            async Task<bool> ReadAsync(RangeOperation[] reads)
            {
                results.AddRange(await client.ReadTogetherAsync(reads, cancellationToken).ConfigureAwait(false));
                return true;
            }
        }
    }

    /// <summary>
    /// Sends items in one request, or in order in several if they exceed the members' limits. It stops and returns
    /// false as soon as <paramref name="send"/> does.
    /// </summary>
    public static async Task<bool> SendAsync<T>(T[] items, Func<T[], Task<bool>> send)
    {
        try
        {
            return await send(items).ConfigureAwait(false);
        }
        catch (PaxosStoreException e) when (Writer.ExceedsLimit(e) && items.Length > 1)
        {
            var half = items.Length / 2;
            return await SendAsync(items[..half], send).ConfigureAwait(false)
                && await SendAsync(items[half..], send).ConfigureAwait(false);
        }
    }

    /// <summary>Joins groups of operations to transactions. A group that is too large gets one of its own.</summary>
    public static IEnumerable<T[]> InTransactions<T>(this IEnumerable<T[]> groups) =>
        groups.InPages(group => group.Length, Writer.MaxOperations).Select(page => page.SelectMany(g => g).ToArray());
}
