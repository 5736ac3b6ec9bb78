using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>One attempt to index the writes between the cursor and the revision at which it was read.</summary>
/// <remarks>
/// Offsets count the events. After a restore they must not simply count on:
/// <list type="number">
/// <item>A projection stores the offset 100 in its database.</item>
/// <item>A restore takes the journal back to the offset 80, and actors write 30 new events.</item>
/// <item>The projection resumes after 100. It keeps 20 events that are lost, and misses 20 new ones.</item>
/// </list>
/// So the first round after a restore jumps ahead, and records the gap. A query refuses an offset in a gap. The jump is
/// random, because the restored index can't know of the jumps that the restore has taken back.
/// </remarks>
internal sealed class IndexRound
{
    private const long MinJump = 1L << 32;
    private const long MaxJump = 1L << 42;

    private readonly Guid _id = Guid.NewGuid();
    private readonly IndexStore _index;
    private readonly CancellationToken _cancellationToken;
    private readonly long _listedAt;

    // Each transaction reads at this revision. A restore compacts the history, so that read then fails the transaction,
    // which would otherwise index events that are lost, or count on without a gap.
    private readonly long _notRestoredSince;

    private bool _mayBeRestored;
    private Condition _isUnchanged;

    /// <param name="index">The index.</param>
    /// <param name="read">The result of reading the cursor.</param>
    /// <param name="mayBeRestored">Whether a round has found the history compacted.</param>
    /// <param name="cancellationToken">Ends the round.</param>
    public IndexRound(IndexStore index, RangeResult read, bool mayBeRestored, CancellationToken cancellationToken)
    {
        _index = index;
        _listedAt = read.Revision;
        _cancellationToken = cancellationToken;
        var stored = read.Entries is [var entry] ? entry : null;
        _isUnchanged = stored is null
            ? Condition.Missing(index.Keys.Cursor)
            : Condition.Value(stored.Key, stored.Value);
        Cursor = IndexCursor.From(read);
        _mayBeRestored = mayBeRestored;
        if (!Cursor.IsOriginalIn(read))
        {
            Cursor = Cursor with { Revision = 0, Version = stored?.Version ?? 0, Incarnation = "" };
            _mayBeRestored = true;
        }

        _notRestoredSince = _mayBeRestored ? _listedAt : stored!.ModRevision;
    }

    public IndexCursor Cursor { get; private set; }

    /// <summary>Indexes the writes. Returns false if another node has moved the cursor.</summary>
    public async Task<bool> TryAddAsync(List<(WriteRef Write, long Revision)> writes)
    {
        // With the last entry of a write, the cursor can move to just before the next write.
        var pending = writes.Select(
            (item, i) => (item.Write, Reaches: i + 1 < writes.Count ? writes[i + 1].Revision - 1 : _listedAt)
        );
        foreach (var page in pending.InPages(item => item.Write.Size, EventLog.MaxPageBytes, IndexStore.WritesPerPage))
        {
            var unindexed = await FindUnindexedAsync(page).ConfigureAwait(false);
            if (unindexed.Count > 0 && _mayBeRestored && !await TryJumpIfRestoredAsync().ConfigureAwait(false))
            {
                return false;
            }

            Step[][] transactions = [.. Plan(unindexed).InTransactions()];
            foreach (var steps in transactions.Skip(await CommitTogetherAsync(transactions).ConfigureAwait(false)))
            {
                if (!await Batches.SendAsync(steps, CommitAsync).ConfigureAwait(false))
                {
                    return false;
                }
            }
        }

        return true;
    }

    /// <summary>Leaves out the writes that are deleted, and those that are indexed and were only rewritten.</summary>
    private async Task<List<Unindexed>> FindUnindexedAsync(List<(WriteRef Write, long Reaches)> page)
    {
        var readEvents = _index.ReadEventsAsync(page.Select(item => item.Write), _cancellationToken);
        var readReverses = _index.ReadReversesAsync(page.Select(item => item.Write), _cancellationToken);
        await Task.WhenAll(readEvents, readReverses).ConfigureAwait(false);
        var (events, reverses) = (await readEvents.ConfigureAwait(false), await readReverses.ConfigureAwait(false));
        List<Unindexed> unindexed = [];
        foreach (var (write, reaches) in page)
        {
            if (events.TryGetValue((write.PersistenceId, write.Last), out var items))
            {
                var stamp = StreamValue.TimestampOf(items[^1]);
                var reverse = reverses.GetValueOrDefault(_index.Keys.Reverse(write, stamp));
                if (reverse is null || reverse.Offset > Cursor.End)
                {
                    unindexed.Add(new Unindexed(write, stamp, items, reverse, reaches));
                }
            }
        }

        return unindexed;
    }

    /// <summary>Returns the steps for each write.</summary>
    private IEnumerable<Step[]> Plan(List<Unindexed> writes)
    {
        var cursor = Cursor;
        foreach (var (write, stamp, items, begun, reaches) in writes)
        {
            List<Step> steps = [];
            var reverse = begun;
            if (reverse is null)
            {
                cursor = cursor with { Assigned = cursor.Assigned + items.Count };
                var tagNames = items.SelectMany(StreamValue.TagsOf).Distinct().Select(IndexKeys.NameOf);
                reverse = new ReverseEntry(cursor.Assigned, [.. tagNames]);
                steps.Add(new Step(Operation.Put(_index.Keys.Reverse(write, stamp), reverse.ToBytes()), cursor));
            }

            var value = new IndexEntry(reverse.Offset, write, stamp).ToBytes();
            steps.AddRange(reverse.EntryKeys(_index.Keys).Select(key => new Step(Operation.Put(key, value), cursor)));
            cursor = cursor with
            {
                Revision = Math.Max(cursor.Revision, reaches),
                End = Math.Max(cursor.End, reverse.Offset),
            };
            steps[^1] = steps[^1] with { Cursor = cursor };
            yield return [.. steps];
        }
    }

    // Every compaction looks like a restore. The incarnation tells them apart, so that gaps don't pile up.
    private async Task<bool> TryJumpIfRestoredAsync()
    {
        _mayBeRestored = false;
        var incarnation = await ReadIncarnationAsync().ConfigureAwait(false);
        if (incarnation == Cursor.Incarnation)
        {
            return true;
        }

        // A transaction of its own, so that a cursor with events never has version 1, which each copy of it has.
        var to = Cursor.Assigned + Random.Shared.NextInt64(MinJump, MaxJump);
        var gap = Operation.Put(_index.Keys.Gap(Cursor.Assigned + 1, to), "");
        return await CommitAsync([new Step(gap, Cursor with { Assigned = to, Incarnation = incarnation ?? "" })])
            .ConfigureAwait(false);
    }

    private async Task<string?> ReadIncarnationAsync()
    {
        var watch = _index.Client.WatchAsync(new WatchRequest(_index.Keys.Cursor), _cancellationToken);
        await foreach (var first in watch.ConfigureAwait(false))
        {
            return first.Incarnation;
        }

        return null;
    }

    /// <summary>
    /// Sends a page's transactions in few requests, if the client can, and returns how many of the first ones have
    /// succeeded. Each requires the cursor of the one before, so none succeeds behind a failure. The caller sends the
    /// rest one by one, and so learns the cause.
    /// </summary>
    private async Task<int> CommitTogetherAsync(Step[][] transactions)
    {
        if (transactions.Length < 2 || _index.Client is not PaxosStoreClient client)
        {
            return 0;
        }

        List<(Transaction Transaction, IndexCursor Next)> chain = [];
        foreach (var steps in transactions)
        {
            chain.Add(
                chain is [.., var last]
                    ? Prepare(steps, last.Next, IsStored(last.Next))
                    : Prepare(steps, Cursor, _isUnchanged)
            );
        }

        var results = client.CommitInOrder(chain.Select(link => link.Transaction), _cancellationToken);
        await ((Task)Task.WhenAll(results)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var done = results
            .TakeWhile(result => result is { IsCompletedSuccessfully: true, Result.Succeeded: true })
            .Count();
        if (done > 0)
        {
            MoveTo(chain[done - 1].Next);
        }

        return done;
    }

    private (Transaction Transaction, IndexCursor Next) Prepare(Step[] steps, IndexCursor before, Condition isStored)
    {
        var key = _index.Keys.Cursor;
        var next = steps[^1].Cursor with { Version = before.Version + 1, Round = _id };
        var past = new RangeOperation(key) { CountOnly = true, Revision = _notRestoredSince };
        Operation[] operations = [past, .. steps.Select(step => step.Put), Operation.Put(key, next.ToBytes())];
        return (Transaction.If(isStored).Then(operations), next);
    }

    private Condition IsStored(IndexCursor cursor) => Condition.Value(_index.Keys.Cursor, cursor.ToBytes());

    private void MoveTo(IndexCursor next) => (Cursor, _isUnchanged) = (next, IsStored(next));

    private async Task<bool> CommitAsync(Step[] steps)
    {
        var (transaction, next) = Prepare(steps, Cursor, _isUnchanged);
        try
        {
            if (!(await _index.Client.CommitAsync(transaction, _cancellationToken).ConfigureAwait(false)).Succeeded)
            {
                return false;
            }
        }
        catch (PaxosStoreException e) when (e.Error is StoreError.PermissionDenied or StoreError.NoSpace)
        {
            var remedy =
                e.Error == StoreError.NoSpace
                    ? "Delete events or raise the quota"
                    : $"Give the user write access to the prefix {_index.Keys.Prefix}";
            var message = $"The query cannot add new events to its index: {e.Reason}. {remedy}, and start it again.";
            throw new PaxosStoreException(e.Error, e.Outcome, message, e);
        }

        MoveTo(next);
        return true;
    }

    /// <summary>A write with its events. It has a reverse entry if an earlier round has begun to index it.</summary>
    private sealed record Unindexed(WriteRef Write, long Stamp, List<byte[]> Items, ReverseEntry? Begun, long Reaches);

    /// <summary>A put, and the cursor that is right once it is applied. A transaction may end after any.</summary>
    private readonly record struct Step(PutOperation Put, IndexCursor Cursor);
}
