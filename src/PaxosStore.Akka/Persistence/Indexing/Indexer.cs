using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>Brings a journal's index up to date. Only queries call it, so without them there is no index.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore without a wait handle holds nothing to dispose.")]
internal sealed class Indexer(IndexStore index)
{
    // The queries of one process take turns. Otherwise all would do the same work, and all but one in vain.
    private readonly SemaphoreSlim _turn = new(1);

    public IndexStore Index => index;

    /// <summary>
    /// Returns when the index has every write that was stored before the call, with the revision up to which it has
    /// them all, and its last offset. It writes nothing if the index is up to date.
    /// </summary>
    public async Task<(long Revision, long End)> CatchUpAsync(CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return await RunRoundsAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }

    private async Task<(long Revision, long End)> RunRoundsAsync(CancellationToken cancellationToken)
    {
        long? target = null;
        var mayBeRestored = false;
        while (true)
        {
            var started = Stopwatch.GetTimestamp();
            var read = await ReadCursorAsync(cancellationToken).ConfigureAwait(false);
            var round = new IndexRound(index, read, mayBeRestored, cancellationToken);
            target ??= read.Revision;
            if (round.Cursor.Revision >= target)
            {
                return (round.Cursor.Revision, round.Cursor.End);
            }

            try
            {
                var writes = await NewWrites
                    .ListAsync(index, round.Cursor.Revision, read.Revision, cancellationToken)
                    .ConfigureAwait(false);
                if (await round.TryAddAsync(writes).ConfigureAwait(false))
                {
                    return (read.Revision, round.Cursor.End);
                }

                if (writes.Count > IndexStore.WritesPerPage)
                {
                    await GiveWayAsync(target.Value, Stopwatch.GetElapsedTime(started), cancellationToken)
                        .ConfigureAwait(false);
                }
            }
            catch (PaxosStoreException e) when (e.Error is StoreError.Compacted or StoreError.FutureRevision)
            {
                mayBeRestored = true;
            }
        }
    }

    // Another node works on a long backlog. Each further attempt would list that backlog again, and most likely lose.
    private async Task GiveWayAsync(long target, TimeSpan attempt, CancellationToken cancellationToken)
    {
        var pause = TimeSpan.FromSeconds(Math.Min(attempt.TotalSeconds, 1));
        IndexCursor? before = null;
        while (
            IndexCursor.From(await ReadCursorAsync(cancellationToken).ConfigureAwait(false)) is var cursor
            && cursor != before
            && cursor.Revision < target
        )
        {
            before = cursor;
            await Task.Delay(pause, cancellationToken).ConfigureAwait(false);
        }
    }

    private Task<RangeResult> ReadCursorAsync(CancellationToken cancellationToken) =>
        index.Client.RangeAsync(Operation.Get(index.Keys.Cursor), cancellationToken);
}
