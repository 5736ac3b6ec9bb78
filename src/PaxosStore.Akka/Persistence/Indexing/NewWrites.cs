using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>Finds the writes that a journal has stored between two revisions.</summary>
/// <remarks>
/// It asks for the keys that have changed, which the store finds without visiting the others. A watch would tell the
/// same, but not after a compaction, so there would be a second way for that case and for a journal's first query.
/// </remarks>
internal static class NewWrites
{
    private const int KeysPerListing = 4000;

    /// <summary>Returns the writes in the order of the store, each with the revision that gives it its place.</summary>
    public static async Task<List<(WriteRef Write, long Revision)>> ListAsync(
        IndexStore index,
        long after,
        long to,
        CancellationToken cancellationToken
    )
    {
        var listings = StreamKeys.AllStreams(index.JournalPrefix).Select(ListChangesAsync);
        var changes = await Task.WhenAll(listings).ConfigureAwait(false);
        return InOrder(index.JournalPrefix, changes.SelectMany(entries => entries));

        async Task<List<Entry>> ListChangesAsync(KeyRange range)
        {
            List<Entry> entries = [];
            while (true)
            {
                var request = new RangeOperation(range)
                {
                    KeysOnly = true,
                    Limit = KeysPerListing,
                    MinModRevision = after + 1,
                    Revision = to,
                };
                var page = await index.Client.RangeAsync(request, cancellationToken).ConfigureAwait(false);
                entries.AddRange(page.Entries);
                if (!page.HasMore)
                {
                    return entries;
                }

                range = range with { Start = StreamKeys.After(entries[^1].Key) };
            }
        }
    }

    // A delete inside a write stores the rest with a new revision, and the old one as its origin. Version 0.2 stores no
    // origin. Its rest goes right before the stream's next write, so that each stream keeps its order.
    private static List<(WriteRef, long)> InOrder(string prefix, IEnumerable<Entry> inKeyOrder)
    {
        List<(WriteRef Write, long Revision)> writes = [];
        (string Id, long Last, long Revision)? origin = null;

        // Backwards, a stream's origin comes before its writes, and each write after its successor.
        foreach (var entry in inKeyOrder.Reverse())
        {
            if (StreamKeys.Parse(prefix, entry.Key) is not var (id, isEvent))
            {
                origin = StreamKeys.ParseOrigin(prefix, entry) ?? origin;
            }
            else if (isEvent)
            {
                var key = StreamKeys.ParseWrite(entry);
                var revision =
                    origin is { } known && (known.Id, known.Last) == (id, key.Last)
                        ? known.Revision
                        : entry.ModRevision;
                if (writes is [.., var next] && next.Write.PersistenceId == id)
                {
                    revision = Math.Min(revision, next.Revision);
                }

                writes.Add((new WriteRef(id, key.First, key.Last, key.Size), revision));
            }
        }

        return [.. Enumerable.Reverse(writes).OrderBy(write => write.Revision)];
    }
}
