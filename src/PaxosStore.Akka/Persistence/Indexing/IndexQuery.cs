using System.Runtime.CompilerServices;
using Akka.Persistence.Query;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>One run of a query by tag or over all events. Its only position is an offset.</summary>
/// <param name="indexer">The journal's indexer.</param>
/// <param name="follower">Wakes a live query; null for a current one.</param>
/// <param name="tag">The tag, or null for all events.</param>
/// <param name="start">Where to begin.</param>
internal sealed class IndexQuery(Indexer indexer, IndexFollower? follower, string? tag, Offset? start)
{
    private readonly IndexStore _index = indexer.Index;
    private readonly string? _tagName = tag is null ? null : IndexKeys.NameOf(tag);
    private readonly long _resumesAfter = start is Sequence { Value: > 0 and var value } ? value : 0;

    // The last offset of the index when the query last looked.
    private long _end;

    /// <summary>Yields the events in pages.</summary>
    public async IAsyncEnumerable<List<IndexedEvent>> RunAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var news = follower?.Subscribe();
        try
        {
            (_, _end) = await RequestAsync(() => indexer.CatchUpAsync(cancellationToken), cancellationToken)
                .ConfigureAwait(false);
            var to = news is null ? _end : long.MaxValue;
            var after = start is FromEnd fromEnd
                ? await FindStartAsync(fromEnd.Count, cancellationToken).ConfigureAwait(false)
                : _resumesAfter;
            while (true)
            {
                var (entries, hasMore) = await ListAsync(after, to, descending: false, cancellationToken)
                    .ConfigureAwait(false);
                foreach (var page in InPages(entries))
                {
                    yield return await ReadAsync(page, after, cancellationToken).ConfigureAwait(false);
                    after = page[^1].Offset;
                }

                // A current query ends with a listing, which shows that no restore took events from its last page.
                if (news is null && entries.Count == 0)
                {
                    yield break;
                }

                if (news is not null && !hasMore)
                {
                    // Unlike ReadAsync, this throws the follower's exception itself.
                    await news.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false);
                    news.Reader.TryRead(out _);
                }
            }
        }
        finally
        {
            follower?.Unsubscribe(news!);
        }
    }

    private static IEnumerable<List<IndexEntry>> InPages(List<IndexEntry> entries) =>
        entries.InPages(entry => entry.Write.Size, EventLog.MaxPageBytes);

    /// <summary>Returns the offset after which a number of events remain.</summary>
    private async Task<long> FindStartAsync(int count, CancellationToken cancellationToken)
    {
        for (var to = _end; to > 0; )
        {
            var (entries, hasMore) = await ListAsync(0, to, descending: true, cancellationToken).ConfigureAwait(false);
            foreach (var page in entries.InPages(entry => entry.Write.Size, EventLog.MaxPageBytes, maxCount: count))
            {
                page.Reverse();
                var events = await ReadAsync(page, after: 0, cancellationToken).ConfigureAwait(false);
                if (events.Count >= count)
                {
                    return events[^count].Offset - 1;
                }

                count -= events.Count;
            }

            to = hasMore ? entries[^1].Offset - 1 : 0;
        }

        return 0;
    }

    /// <summary>Reads one page of the index, and throws if it has lost offsets that the query knows.</summary>
    private async Task<(List<IndexEntry> Entries, bool HasMore)> ListAsync(
        long after,
        long to,
        bool descending,
        CancellationToken cancellationToken
    )
    {
        long[] known = [_resumesAfter, _end];
        RangeOperation[] reads =
        [
            new(_index.Keys.Cursor),
            new(_index.Keys.Entries(_tagName, after, to)) { Limit = IndexStore.WritesPerPage, Descending = descending },
            .. known.Select(offset => new RangeOperation(_index.Keys.Gaps(offset)) { Limit = 1 }),
        ];
        var read = await RequestAsync(
                () => _index.Client.ReadTogetherAsync(reads, cancellationToken),
                cancellationToken
            )
            .ConfigureAwait(false);
        _end = IndexCursor.From(read[0]).End;
        foreach (var (offset, gaps) in known.Zip(read[2..]))
        {
            if (offset > _end || gaps.Entries.Any(gap => IndexKeys.GapContains(gap, offset)))
            {
                throw new InvalidOperationException(
                    $"The journal does not know the offset {offset}: the store was restored, its keys were deleted, or "
                        + "the offset is not one of this journal. Rebuild what you derived from its events, and start "
                        + "the query again without an offset."
                );
            }
        }

        return ([.. read[1].Entries.Select(IndexEntry.From).Where(entry => entry.Offset <= _end)], read[1].HasMore);
    }

    private Task<List<IndexedEvent>> ReadAsync(
        List<IndexEntry> page,
        long after,
        CancellationToken cancellationToken
    ) =>
        RequestAsync(
            async () =>
            {
                var writes = await _index
                    .ReadEventsAsync(page.Select(entry => entry.Write), cancellationToken)
                    .ConfigureAwait(false);
                List<IndexedEvent> events = [];
                HashSet<string> deleted = [];
                foreach (var entry in page)
                {
                    if (
                        writes.TryGetValue((entry.Write.PersistenceId, entry.Write.Last), out var items)
                        && StreamValue.TimestampOf(items[^1]) == entry.Stamp
                    )
                    {
                        events.AddRange(EventsOf(entry, items, after));
                    }
                    else
                    {
                        deleted.Add(entry.Write.PersistenceId);
                    }
                }

                await _index.TidyAsync(deleted, cancellationToken).ConfigureAwait(false);
                return events;
            },
            cancellationToken
        );

    private IEnumerable<IndexedEvent> EventsOf(IndexEntry entry, List<byte[]> items, long after)
    {
        for (var i = 0; i < items.Count; i++)
        {
            var beforeLast = items.Count - 1 - i;
            if (entry.Offset - beforeLast > after && (tag is null || StreamValue.TagsOf(items[i]).Contains(tag)))
            {
                var stored = new StoredEvent(entry.Write.Last - beforeLast, items[i]);
                yield return new IndexedEvent(entry.Offset - beforeLast, entry.Write.PersistenceId, stored);
            }
        }
    }

    private Task<T> RequestAsync<T>(Func<Task<T>> request, CancellationToken cancellationToken) =>
        follower is null ? request() : LiveReads.RetryAsync(request, cancellationToken);
}

/// <summary>A serialized event, with its place in the journal.</summary>
internal readonly record struct IndexedEvent(long Offset, string PersistenceId, StoredEvent Stored);
