namespace PaxosStore.Client.Transport;

/// <summary>Reads the stored history of a range, and keeps only the newest changes in memory.</summary>
internal sealed class HistoryReader(IPaxosStoreClient store, Connection connection, KeyRange range, int limit)
{
    private readonly Queue<WatchEvent> _events = new();
    private bool _hasMore;

    internal async Task<KeyHistory> ReadAsync(CancellationToken cancellationToken)
    {
        long compactRevision = 0;
        while (true)
        {
            try
            {
                await ReadFromAsync(compactRevision, cancellationToken).ConfigureAwait(false);
                return new KeyHistory(compactRevision, [.. _events], _hasMore);
            }
            catch (PaxosStoreException e) when (e.CompactRevision > compactRevision)
            {
                compactRevision = e.CompactRevision;
                _events.Clear();
                _hasMore = false;
            }
        }
    }

    private async Task ReadFromAsync(long compactRevision, CancellationToken cancellationToken)
    {
        var count = new RangeOperation(range) { CountOnly = true };
        var current = await store.RangeAsync(count, cancellationToken).ConfigureAwait(false);
        if (compactRevision > 0)
        {
            var oldest = new RangeOperation(range)
            {
                Revision = compactRevision,
                SortBy = SortBy.ModRevision,
                Descending = true,
                Limit = limit,
            };
            var result = await store.RangeAsync(oldest, cancellationToken).ConfigureAwait(false);
            _hasMore = result.HasMore;
            foreach (var entry in result.Entries.Where(entry => entry.ModRevision < compactRevision).Reverse())
            {
                Add(new WatchEvent(WatchEventKind.Put, entry));
            }
        }

        var request = new WatchRequest(range) { FromRevision = Math.Max(compactRevision, 1) };
        var changes = ResumingWatch.ReplayAsync(connection, request, current.Revision, cancellationToken);
        await foreach (var change in changes.ConfigureAwait(false))
        {
            Add(change);
        }
    }

    private void Add(WatchEvent change)
    {
        _events.Enqueue(change);
        if (_events.Count > limit)
        {
            _events.Dequeue();
            _hasMore = true;
        }
    }
}
