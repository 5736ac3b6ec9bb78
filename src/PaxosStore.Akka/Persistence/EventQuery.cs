using System.Runtime.CompilerServices;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>One run of a query for the events of one persistence ID.</summary>
/// <remarks>
/// Its only position is the next sequence number, and a watch merely wakes it. If the watch carried the events, a
/// compaction of the store's history would take them from a slow consumer.
/// </remarks>
internal sealed class EventQuery(StreamSession session, bool isLive)
{
    private Head _head;

    // The store's revision when the query read the head.
    private long _readAt;

    // The revision up to which the query has seen every change of the head, so that no restore precedes it.
    private long _followedTo;

    public async IAsyncEnumerable<StoredEvent> RunAsync(
        long from,
        long to,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var log = new EventLog(session, cancellationToken);
        var next = Math.Max(from, 1);
        while (next <= to)
        {
            await FollowHeadAsync(cancellationToken).ConfigureAwait(false);
            var last = Math.Min(to, _head.SequenceNr);
            while (next <= last)
            {
                (var events, next) = await ReadAsync(() => log.ReadNextAsync(next, last), cancellationToken)
                    .ConfigureAwait(false);

                // A slow consumer may have held the query for hours, so this page may be from after a restore.
                await FollowHeadAsync(cancellationToken).ConfigureAwait(false);
                foreach (var stored in events)
                {
                    yield return stored;
                }
            }

            if (!isLive || next > to)
            {
                yield break;
            }

            if (next > _head.SequenceNr)
            {
                await using var changes = LiveReads
                    .WatchAsync(session.Client, session.Keys.Head, _readAt, cancellationToken)
                    .GetAsyncEnumerator(cancellationToken);
                _followedTo = await changes.MoveNextAsync().ConfigureAwait(false)
                    ? changes.Current.Entry.ModRevision
                    : _readAt;
            }
        }
    }

    /// <summary>
    /// Reads the head, and throws if the events up to the known one may have been replaced. After a restore the actor
    /// uses sequence numbers again, and the query would skip those events without a sign. An actor whose events were
    /// lost must recover before it writes, so only a new writer can hide that the head has gone back.
    /// </summary>
    private async Task FollowHeadAsync(CancellationToken cancellationToken)
    {
        var read = await RangeAsync(Operation.Get(session.Keys.Head), cancellationToken).ConfigureAwait(false);
        var stored = Head.From(read);
        var hasNewWriter = _head.SequenceNr > 0 && stored.WriterId != _head.WriterId;
        if (
            stored.SequenceNr < _head.SequenceNr
            || (hasNewWriter && await MayBeReplacedAsync(cancellationToken).ConfigureAwait(false))
        )
        {
            throw new InvalidOperationException(
                $"The persistence ID '{session.Keys.PersistenceId}' has lost events up to {_head.SequenceNr} that this "
                    + "query has seen: the store was restored, or its keys were deleted. Rebuild what you derived "
                    + "from its events, and start the query again."
            );
        }

        _head = stored;
        _readAt = read.Revision;
        _followedTo = read.Revision;
    }

    /// <summary>Returns whether the event of the known head is another one, or can't be shown to be the same.</summary>
    private async Task<bool> MayBeReplacedAsync(CancellationToken cancellationToken)
    {
        var known = _head.SequenceNr;
        if (await FindFirstAsync(session.Keys.Writes(known), cancellationToken).ConfigureAwait(false) is { } entry)
        {
            var write = StreamKeys.ParseWrite(entry);
            if (write.First <= known && entry.ModRevision <= _readAt)
            {
                return false;
            }

            // A delete inside the oldest write stores its rest again. Nothing else rewrites an event.
            var older = await FindFirstAsync(session.Keys.Writes(to: known - 1), cancellationToken)
                .ConfigureAwait(false);
            if (write.First <= known && (write.Last > known || older is not null))
            {
                return true;
            }
        }

        // The event was deleted. A restore compacts the history, so there was none if the history is still there.
        try
        {
            var past = new RangeOperation(session.Keys.Head) { KeysOnly = true, Revision = _followedTo };
            await RangeAsync(past, cancellationToken).ConfigureAwait(false);
            return false;
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.Compacted)
        {
            return true;
        }
    }

    private async Task<Entry?> FindFirstAsync(KeyRange writes, CancellationToken cancellationToken)
    {
        var first = new RangeOperation(writes) { KeysOnly = true, Limit = 1 };
        return (await RangeAsync(first, cancellationToken).ConfigureAwait(false)).Entries is [var entry] ? entry : null;
    }

    private Task<RangeResult> RangeAsync(RangeOperation read, CancellationToken cancellationToken) =>
        ReadAsync(() => session.Client.RangeAsync(read, cancellationToken), cancellationToken);

    private Task<T> ReadAsync<T>(Func<Task<T>> request, CancellationToken cancellationToken) =>
        isLive ? LiveReads.RetryAsync(request, cancellationToken) : request();
}
