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
    public async IAsyncEnumerable<StoredEvent> RunAsync(
        long from,
        long to,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        var log = new EventLog(session, cancellationToken);
        var next = Math.Max(from, 1);
        var head = default(Head);
        while (next <= to)
        {
            var read = await ReadAsync(() =>
                    session.Client.RangeAsync(Operation.Get(session.Keys.Head), cancellationToken)
                )
                .ConfigureAwait(false);
            head = Follow(head, Head.From(read));
            var last = Math.Min(to, head.SequenceNr);
            while (next <= last)
            {
                (var events, next) = await ReadAsync(() => log.ReadNextAsync(next, last)).ConfigureAwait(false);
                foreach (var stored in events)
                {
                    yield return stored;
                }
            }

            if (!isLive || next > to)
            {
                yield break;
            }

            await using var changes = LiveReads
                .WatchAsync(session.Client, session.Keys.Head, read.Revision, cancellationToken)
                .GetAsyncEnumerator(cancellationToken);
            await changes.MoveNextAsync().ConfigureAwait(false);
        }

        Task<T> ReadAsync<T>(Func<Task<T>> request) =>
            isLive ? LiveReads.RetryAsync(request, cancellationToken) : request();
    }

    // After a restore the actor uses sequence numbers again. The query would skip those events without a sign.
    private Head Follow(Head known, Head stored) =>
        stored.SequenceNr >= known.SequenceNr
            ? stored
            : throw new InvalidOperationException(
                $"The persistence ID '{session.Keys.PersistenceId}' has gone back from event {known.SequenceNr} to "
                    + $"{stored.SequenceNr}: the store was restored, or its keys were deleted. Rebuild what you "
                    + "derived from the later events, and start the query again."
            );
}
