using System.Globalization;
using System.Text;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Api.Etcd.Recipes;

/// <summary>
/// A wait queue that consists of the keys under a prefix, ordered by create revision. Each entry waits until all older
/// entries are deleted. Key names match those of etcd's client libraries, so client-side and server-side locks can
/// share a queue.
/// </summary>
internal sealed class KeyQueue(CallerStore store)
{
    /// <summary>Returns the key for <paramref name="lease"/> in the queue <paramref name="name"/>.</summary>
    internal static ReadOnlyMemory<byte> Key(ReadOnlyMemory<byte> name, long lease)
    {
        var text =
            lease < 0
                ? $"/-{UInt128.CreateChecked(-(Int128)lease):x}"
                : string.Create(CultureInfo.InvariantCulture, $"/{lease:x}");
        return (byte[])[.. name.Span, .. Encoding.ASCII.GetBytes(text)];
    }

    /// <summary>Returns the key range of the queue <paramref name="name"/>.</summary>
    internal static KeyRange Keys(ReadOnlyMemory<byte> name) =>
        new((byte[])[.. name.Span, (byte)'/'], (ReadOnlyMemory<byte>)(byte[])[.. name.Span, (byte)'/' + 1]);

    /// <summary>
    /// Returns a comparison that succeeds if <paramref name="key"/> was created at <paramref name="revision"/>.
    /// Revision 0 means that the key does not exist.
    /// </summary>
    internal static Comparison CreatedAt(ReadOnlyMemory<byte> key, long revision) =>
        new(KeyRange.SingleKey(key), CompareTarget.Create, CompareResult.Equal, revision, default);

    /// <summary>Returns an operation that reads the oldest key of the queue <paramref name="name"/>.</summary>
    internal static RangeOp Oldest(ReadOnlyMemory<byte> name) =>
        new(Keys(name))
        {
            Order = SortOrder.Ascend,
            Target = SortTarget.Create,
            Limit = 1,
        };

    /// <summary>
    /// Returns the first key of a sorted read. A long queue makes that a large read, also after a write.
    /// </summary>
    internal async ValueTask<KeyValue?> FindAsync(KvView view, RangeOp op, CancellationToken cancellation)
    {
        var account = store.Account;
        using var read = await account.AdmitReadAsync(cancellation);
        return account.Meter(view).Range(op).Kvs is [var first, ..]
            ? await account.LoadAsync(first, cancellation)
            : null;
    }

    /// <summary>
    /// Appends an entry for <paramref name="lease"/> to the queue <paramref name="name"/>, or returns its existing
    /// entry.
    /// </summary>
    /// <exception cref="KvException">The lease does not exist, or the write failed.</exception>
    internal async ValueTask<QueueEntry> JoinAsync(
        ReadOnlyMemory<byte> name,
        long lease,
        ReadOnlyMemory<byte> value,
        CancellationToken cancellation
    )
    {
        var key = Key(name, lease);
        var own = new RangeOp(KeyRange.SingleKey(key));
        var txn = new TxnOp(
            [CreatedAt(key, 0)],
            [new PutOp(key, value) { Lease = lease }, Oldest(name)],
            [own, Oldest(name)]
        );
        var result = (WriteResult)await store.ExecuteAsync(new WriteCommand(txn), cancellation);
        var outcome = (TxnResult)result.Op;
        var existing = outcome.Succeeded ? null : ((RangeResult)outcome.Responses[0]).Kvs[0];
        var created = existing?.CreateRevision ?? result.Revision;
        var first = ((RangeResult)outcome.Responses[1]).Kvs[0];
        return new QueueEntry(
            name,
            key,
            lease,
            created,
            outcome.Succeeded,
            existing?.Value ?? value,
            first.CreateRevision == created,
            result
        );
    }

    /// <summary>Waits until the entry is the first in its queue.</summary>
    /// <returns>A view in which the entry exists and is first, or null if the entry was deleted.</returns>
    internal async ValueTask<KvView?> WaitUntilFirstAsync(QueueEntry entry, CancellationToken cancellation)
    {
        while (true)
        {
            var (first, blocker, revision) = await CheckAsync(entry, cancellation);
            if (blocker is null)
            {
                return first;
            }

            // A long queue is a large read, which holds a place. If the waiters kept theirs, the first one would
            // wait for a place that only those behind it can free, and nobody would get the lock.
            store.Account.Memory.EndRead();
            await WaitDeletedAsync(blocker, entry.Key, revision + 1, cancellation);
        }
    }

    /// <summary>Gives an entry another value. Returns false if it is already deleted.</summary>
    internal async ValueTask<bool> TryUpdateAsync(
        QueueEntry entry,
        ReadOnlyMemory<byte> value,
        CancellationToken cancellation
    )
    {
        var put = new PutOp(entry.Key, value) { Lease = entry.Lease };
        var txn = new TxnOp([CreatedAt(entry.Key, entry.Created)], [put], []);
        var result = (WriteResult)await store.ExecuteAsync(new WriteCommand(txn), cancellation);
        return ((TxnResult)result.Op).Succeeded;
    }

    /// <summary>Removes the entry from its queue, unless it is first or somebody has written it since.</summary>
    internal Task LeaveAsync(QueueEntry entry, TimeProvider time)
    {
        var key = KeyRange.SingleKey(entry.Key);
        var isFirst = new Comparison(
            Keys(entry.Name),
            CompareTarget.Create,
            CompareResult.Greater,
            entry.Created - 1,
            default
        );
        var isUnchanged = new Comparison(key, CompareTarget.Mod, CompareResult.Equal, entry.Created, default);
        var leave = new TxnOp([isUnchanged], [new DeleteRangeOp(key)], []);
        return store.UndoAsync(new WriteCommand(new TxnOp([isFirst], [], [leave])), time);
    }

    /// <summary>
    /// Returns the view in which the entry is first, or the key before it, or neither if the entry was deleted. A wait
    /// can last for days, so a waiter must keep no part of the state.
    /// </summary>
    private async ValueTask<(KvView? First, byte[]? Blocker, long Revision)> CheckAsync(
        QueueEntry entry,
        CancellationToken cancellation
    )
    {
        // The entry's lease may have expired during the wait. In that case the client must not acquire the lock
        // (etcd #11408).
        var view = await store.ReadAsync(Oldest(entry.Name), cancellation);
        var own = view.Range(new RangeOp(KeyRange.SingleKey(entry.Key)) { KeysOnly = true }).Kvs;
        if (own is not [var current] || current.CreateRevision != entry.Created)
        {
            return default;
        }

        var before = new RangeOp(Keys(entry.Name))
        {
            Order = SortOrder.Descend,
            Target = SortTarget.Create,
            Limit = 1,
            MaxCreateRevision = entry.Created - 1,
            KeysOnly = true,
        };
        return await FindAsync(view, before, cancellation) is { } last
            ? (null, last.Key.ToArray(), view.Revision)
            : (view, null, view.Revision);
    }

    private async ValueTask WaitDeletedAsync(
        ReadOnlyMemory<byte> one,
        ReadOnlyMemory<byte> other,
        long from,
        CancellationToken cancellation
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var first = WaitDeletedAsync(one, from, stop.Token);
        var second = WaitDeletedAsync(other, from, stop.Token);
        var ended = await Task.WhenAny(first, second);
        await stop.CancelAsync();
        await Task.WhenAll(first, second).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await ended;
    }

    private async Task WaitDeletedAsync(ReadOnlyMemory<byte> key, long from, CancellationToken cancellation)
    {
        using var cursor = new EventCursor(store, new WatchSpec(KeyRange.SingleKey(key), from, IncludePuts: false));
        try
        {
            await cursor.NextAsync(cancellation);
        }
        catch (KvException e) when (e.Code == KvErrorCode.Compacted)
        {
            // The deletion may be among the compacted events. The caller reads the state again.
            return;
        }
    }
}

/// <summary>An entry in a <see cref="KeyQueue"/>.</summary>
/// <param name="Name">The name of the queue.</param>
/// <param name="Key">The key of the entry.</param>
/// <param name="Lease">The key's lease.</param>
/// <param name="Created">The key's create revision.</param>
/// <param name="IsNew">Whether this call created the key.</param>
/// <param name="Value">The key's value.</param>
/// <param name="IsFirst">Whether the entry was first in the queue when the call joined.</param>
/// <param name="Result">The store's reply.</param>
internal sealed record QueueEntry(
    ReadOnlyMemory<byte> Name,
    ReadOnlyMemory<byte> Key,
    long Lease,
    long Created,
    bool IsNew,
    ReadOnlyMemory<byte> Value,
    bool IsFirst,
    KvResult Result
);
