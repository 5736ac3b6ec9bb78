using PaxosStore.AkkaNet.Persistence.Indexing;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>Appends, reads and deletes the serialized events of one stream.</summary>
/// <remarks>
/// All events of an atomic write share one key, so the store's limit for the operations of a transaction does not
/// limit <c>PersistAll</c>.
/// </remarks>
internal sealed class EventLog(StreamSession session, CancellationToken cancellationToken)
{
    public const int MaxPageBytes = 1 << 20;

    private const int MaxTransactionBytes = 256 << 10;

    private readonly StreamKeys _keys = session.Keys;

    /// <summary>
    /// Appends writes in order, several in one transaction. It marks those that are too large as rejected, and throws
    /// at the first other error, so no write is stored behind one that may be missing.
    /// </summary>
    public async Task AppendAsync(IEnumerable<PendingWrite> writes)
    {
        var writer = await session.GetWriterAsync(cancellationToken).ConfigureAwait(false);
        foreach (var page in writes.InPages(write => write.Value.Length, MaxTransactionBytes, Writer.MaxOperations))
        {
            await AppendAsync(writer, page).ConfigureAwait(false);
        }
    }

    /// <summary>Reports up to <paramref name="max"/> events between two sequence numbers, both included.</summary>
    public async Task ReadAsync(long from, long to, long max, Action<long, byte[]> onEvent)
    {
        var writer = await session.GetWriterAsync(cancellationToken).ConfigureAwait(false);
        WriteKey? oldest = null;
        await foreach (var listing in session.ListAsync(_keys.Writes(from), cancellationToken).ConfigureAwait(false))
        {
            var writes = listing.Entries.Select(StreamKeys.ParseWrite).TakeWhile(write => write.First <= to).ToList();
            foreach (var page in writes.InPages(write => write.Size, MaxPageBytes).TakeWhile(_ => max > 0))
            {
                oldest ??= page[0];
                var events = await ReadPageAsync(page).ConfigureAwait(false);
                foreach (var (sequenceNr, item) in events.Where(e => e.SequenceNr >= from && e.SequenceNr <= to))
                {
                    if (max-- > 0)
                    {
                        onEvent(sequenceNr, item);
                    }
                }
            }

            if (max <= 0 || writes.Count < listing.Entries.Count)
            {
                break;
            }
        }

        await ThrowIfEventsWereMissedAsync(writer, oldest).ConfigureAwait(false);
    }

    /// <summary>
    /// Reads one page of the events between two sequence numbers, and returns the number after that page. Unlike a
    /// recovery, it accepts that somebody deletes events meanwhile.
    /// </summary>
    public async Task<(IEnumerable<StoredEvent> Events, long Next)> ReadNextAsync(long from, long to)
    {
        var listing = await session.ListPageAsync(_keys.Writes(from), cancellationToken).ConfigureAwait(false);
        var writes = listing.Entries.Select(StreamKeys.ParseWrite).TakeWhile(write => write.First <= to);
        if (writes.InPages(write => write.Size, MaxPageBytes).FirstOrDefault() is not { } page)
        {
            return ([], to + 1);
        }

        var events = await ReadPageAsync(page).ConfigureAwait(false);
        return (events.Where(e => e.SequenceNr >= from && e.SequenceNr <= to), page[^1].Last + 1);
    }

    /// <summary>Deletes the events up to a sequence number, which is included.</summary>
    public async Task DeleteAsync(long to)
    {
        var writer = await session.GetWriterAsync(cancellationToken).ConfigureAwait(false);
        Operation[] deletes = [Operation.Delete(_keys.Writes(to: to)), Operation.Delete(_keys.Origins(to))];
        await writer.DeleteAsync(deletes, cancellationToken).ConfigureAwait(false);

        var index = new IndexStore(session.Client, _keys.JournalPrefix);
        var read = await session
            .Client.ReadTogetherAsync(
                [new(_keys.Writes()) { Limit = 1 }, new(_keys.Origins()), new(index.Keys.Cursor)],
                cancellationToken
            )
            .ConfigureAwait(false);
        var (next, hasOrigin, hasIndex) = (read[0].Entries, read[1].Count > 0, read[2].Count > 0);
        if (hasIndex)
        {
            await index.PruneAsync(_keys.PersistenceId, cancellationToken).ConfigureAwait(false);
        }

        // The sequence number may lie inside a write. Storing the rest of that write is a transaction of its own,
        // because a full store refuses every put, and must still delete the writes before it.
        if (next is [var entry] && StreamKeys.ParseWrite(entry) is var write && write.First <= to)
        {
            var rest = StreamValue.Split(entry)[(int)(to - write.First + 1)..];
            Operation[] replace = [Operation.Delete(entry.Key), Put(write.Last, rest.Count, StreamValue.Join(rest))];

            // The new key has a new revision. Without the old one, an index that is built later would put the rest
            // behind events that it has caused.
            Operation[] origin = hasOrigin ? [] : [Operation.Put(_keys.Origin(write.Last, entry.ModRevision), "")];
            await writer.DeleteAsync([.. replace, .. origin], cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task AppendAsync(Writer writer, List<PendingWrite> writes)
    {
        if (writes[0].First <= writer.HighestSequenceNr)
        {
            throw new InvalidOperationException(
                $"The persistence ID '{_keys.PersistenceId}' has already used the sequence number {writes[0].First}. "
                    + "Recover the actor before it writes."
            );
        }

        try
        {
            Operation[] puts = [.. writes.Select(write => Put(write.Last, write.Count, write.Value))];
            await writer.StoreAsync(puts, writes[^1].Last, cancellationToken).ConfigureAwait(false);
        }
        catch (PaxosStoreException e) when (Writer.ExceedsLimit(e) && writes is [var write])
        {
            write.Rejection = Writer.TooLarge($"a write of '{_keys.PersistenceId}'", write.Value.Length, e);
        }
        catch (PaxosStoreException e) when (Writer.ExceedsLimit(e))
        {
            // The members have lower limits than the default ones. Each write may still fit alone.
            foreach (var write in writes)
            {
                await AppendAsync(writer, [write]).ConfigureAwait(false);
            }
        }
    }

    private PutOperation Put(long lastSequenceNr, int count, byte[] value) =>
        Operation.Put(_keys.Write(lastSequenceNr, count, value.Length), value);

    private async Task<IEnumerable<StoredEvent>> ReadPageAsync(List<WriteKey> page)
    {
        // A delete inside the first write gives the rest of that write another key, with the same last number.
        var range = _keys.Writes(page[0].Last, page[^1].Last);
        var read = await session.Client.RangeAsync(Operation.Get(range), cancellationToken).ConfigureAwait(false);
        return read.Entries.SelectMany(entry =>
        {
            var first = StreamKeys.ParseWrite(entry).First;
            return StreamValue.Split(entry).Select((item, index) => new StoredEvent(first + index, item));
        });
    }

    // A recovery takes several reads, and the actor's previous incarnation may still run on another node:
    // 1. The recovery loads snapshot 10.
    // 2. The other actor saves snapshot 20, and deletes the events up to 20.
    // 3. The recovery reads from event 11 on, gets event 21 first, and would build a state that never existed.
    // A delete between two pages has the same effect. Deletes begin with the oldest event, so there was none if the
    // first write that the recovery read still exists.
    private async Task ThrowIfEventsWereMissedAsync(Writer writer, WriteKey? oldest)
    {
        var check = oldest is { } write
            ? Transaction.If(writer.HasNoNewerSnapshot, Condition.Exists(write.Key))
            : Transaction.If(writer.HasNoNewerSnapshot);
        var result = await session.Client.CommitAsync(check, cancellationToken).ConfigureAwait(false);
        if (!result.Succeeded)
        {
            throw session.ChangedDuringRecovery();
        }
    }
}

/// <summary>A serialized event.</summary>
internal readonly record struct StoredEvent(long SequenceNr, byte[] Item);
