namespace PaxosStore.AkkaNet.Persistence;

internal static class Paging
{
    /// <summary>Splits items into pages, in order. An item above the limit for bytes gets a page of its own.</summary>
    public static IEnumerable<List<T>> InPages<T>(
        this IEnumerable<T> items,
        Func<T, long> sizeOf,
        long maxBytes,
        int maxCount = int.MaxValue
    )
    {
        List<T> page = [];
        long bytes = 0;
        foreach (var item in items)
        {
            if (page.Count > 0 && (page.Count == maxCount || bytes + sizeOf(item) > maxBytes))
            {
                yield return page;
                page = [];
                bytes = 0;
            }

            page.Add(item);
            bytes += sizeOf(item);
        }

        if (page.Count > 0)
        {
            yield return page;
        }
    }
}
