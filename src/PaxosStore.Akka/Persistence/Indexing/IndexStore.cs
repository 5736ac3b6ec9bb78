using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence.Indexing;

/// <summary>The requests to a journal and its index that indexers, queries and deletes share.</summary>
internal sealed class IndexStore(IPaxosStoreClient client, string journalPrefix)
{
    public const int WritesPerPage = 1000;

    public IPaxosStoreClient Client => client;

    public string JournalPrefix => journalPrefix;

    public IndexKeys Keys { get; } = new(journalPrefix);

    /// <summary>
    /// Reads the events of writes, and returns them by persistence ID and last sequence number. A deleted write is
    /// missing, and one that a delete has rewritten lacks its first events.
    /// </summary>
    public async Task<Dictionary<(string, long), List<byte[]>>> ReadEventsAsync(
        IEnumerable<WriteRef> writes,
        CancellationToken cancellationToken
    )
    {
        var runs = RunsOf(writes);
        var ranges = runs.Select(run => new StreamKeys(journalPrefix, run.PersistenceId).Writes(run.From, run.To));
        var results = await client.ReadAllAsync(ranges, cancellationToken).ConfigureAwait(false);
        Dictionary<(string, long), List<byte[]>> events = [];
        foreach (var (run, result) in runs.Zip(results))
        {
            foreach (var entry in result.Entries)
            {
                events[(run.PersistenceId, StreamKeys.ParseWrite(entry).Last)] = StreamValue.Split(entry);
            }
        }

        return events;
    }

    /// <summary>Reads the reverse entries of writes, and returns them by their keys.</summary>
    public async Task<Dictionary<Bytes, ReverseEntry>> ReadReversesAsync(
        IEnumerable<WriteRef> writes,
        CancellationToken cancellationToken
    )
    {
        var ranges = RunsOf(writes).Select(run => Keys.Reverses(run.PersistenceId, run.From, run.To));
        var results = await client.ReadAllAsync(ranges, cancellationToken).ConfigureAwait(false);
        return results.SelectMany(result => result.Entries).ToDictionary(entry => entry.Key, ReverseEntry.From);
    }

    /// <summary>Deletes the entries of a stream's deleted writes. It puts nothing, as the store may be full.</summary>
    public async Task PruneAsync(string persistenceId, CancellationToken cancellationToken)
    {
        var stream = new StreamKeys(journalPrefix, persistenceId);
        for (var isDone = false; !isDone; )
        {
            // Deletes begin with the oldest write, so all that precedes the first stored one is deleted.
            var first = new RangeOperation(stream.Writes()) { KeysOnly = true, Limit = 1 };
            var to = (await client.RangeAsync(first, cancellationToken).ConfigureAwait(false)).Entries is [var entry]
                ? StreamKeys.ParseWrite(entry).Last - 1
                : long.MaxValue;
            var stale = new RangeOperation(Keys.Reverses(persistenceId, 0, to)) { Limit = WritesPerPage };
            var page = await client.RangeAsync(stale, cancellationToken).ConfigureAwait(false);

            // The actor may have written since the first read, or a restore may have brought the writes back.
            var stillDeleted = Transaction.If(Condition.Missing(stream.Writes(to: to)));
            var deletes = page
                .Entries.Select(DeletesOf)
                .InTransactions()
                .Select(operations =>
                    Batches.SendAsync(operations, async part =>
                        (
                            await client.CommitAsync(stillDeleted.Then(part), cancellationToken).ConfigureAwait(false)
                        ).Succeeded
                    )
                );
            isDone = !(await Task.WhenAll(deletes).ConfigureAwait(false)).Contains(false) && !page.HasMore;
        }
    }

    /// <summary>
    /// Prunes for a query, which has noticed a delete that left its entries behind. Nodes of version 0.2 delete so, and
    /// so does a node that dies in the middle of a delete.
    /// </summary>
    public async Task TidyAsync(IEnumerable<string> persistenceIds, CancellationToken cancellationToken)
    {
        try
        {
            await Parallel
                .ForEachAsync(persistenceIds, cancellationToken, (id, token) => new ValueTask(PruneAsync(id, token)))
                .ConfigureAwait(false);
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.PermissionDenied)
        {
            // The query's result is right without it. The stream's next delete removes the entries.
        }
    }

    /// <summary>Joins the writes that follow each other in a stream, so that one range reads them.</summary>
    private static List<(string PersistenceId, long From, long To)> RunsOf(IEnumerable<WriteRef> writes)
    {
        List<(string PersistenceId, long From, long To)> runs = [];
        foreach (var write in writes.GroupBy(write => write.PersistenceId).SelectMany(stream => stream))
        {
            if (runs is [.., var run] && run.PersistenceId == write.PersistenceId && run.To == write.First - 1)
            {
                runs[^1] = run with { To = write.Last };
            }
            else
            {
                runs.Add((write.PersistenceId, write.Last, write.Last));
            }
        }

        return runs;
    }

    // The reverse entry goes last. If the deletes need several transactions, it still leads to those that remain.
    private Operation[] DeletesOf(Entry reverse) =>
        [
            .. ReverseEntry.From(reverse).EntryKeys(Keys).Select(key => Operation.Delete(key)),
            Operation.Delete(reverse.Key),
        ];
}
