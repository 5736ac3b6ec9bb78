using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>
/// Changes a stream for one incarnation of an actor, on the condition that nobody else has stored anything in that
/// stream since the actor's recovery. <see cref="StreamRegistry"/> runs one change at a time.
/// </summary>
/// <remarks>
/// Comparing the sequence numbers of events is not enough. Suppose that A and B have both recovered event 5:
/// <list type="number">
/// <item>B persists event 6, saves a snapshot and deletes its events.</item>
/// <item>A deletes "all snapshots". That request has no sequence number, and would destroy B's state.</item>
/// </list>
/// Or A's event 6 is rejected, and A saves a snapshot with number 6, which would hide B's event 6 from every recovery.
/// So deletes and snapshots are conditional on the head too.
/// </remarks>
internal sealed class Writer
{
    /// <summary>Leaves space for the head below the default of <c>--max-txn-ops</c>, which is 128.</summary>
    public const int MaxOperations = 100;

    private readonly Guid _id = Guid.NewGuid();
    private readonly IPaxosStoreClient _client;
    private readonly StreamKeys _keys;
    private Head _head;

    private Writer(IPaxosStoreClient client, StreamKeys keys, Head head, long revision)
    {
        _client = client;
        _keys = keys;
        _head = head;
        HasNoNewerSnapshot = Condition.ModRevision(keys.Snapshots(), revision + 1, CompareOperator.Less);
    }

    public long HighestSequenceNr => _head.SequenceNr;

    /// <summary>Holds if nobody has saved a snapshot since the recovery began.</summary>
    public Condition HasNoNewerSnapshot { get; }

    /// <summary>Reads the head. The revision is that at which the recovery chose its snapshot, if it did.</summary>
    public static async Task<Writer> OpenAsync(
        IPaxosStoreClient client,
        StreamKeys keys,
        long? snapshotRevision,
        CancellationToken cancellationToken
    )
    {
        var read = await client.RangeAsync(Operation.Get(keys.Head), cancellationToken).ConfigureAwait(false);
        return new Writer(client, keys, Head.From(read), snapshotRevision ?? read.Revision);
    }

    /// <summary>Whether the store has refused a request that it will always refuse.</summary>
    public static bool ExceedsLimit(PaxosStoreException e) =>
        e is { Error: StoreError.InvalidRequest, Outcome: Outcome.DidNotHappen };

    /// <summary>Describes the refusal of a value, with the limit and the way out.</summary>
    public static PaxosStoreException TooLarge(string what, int size, PaxosStoreException refusal) =>
        new(
            refusal.Error,
            refusal.Outcome,
            $"The store refused {what} with {size} bytes: {refusal.Reason}. A request must fit into the members' "
                + "--max-request-bytes, by default 1.5 MiB. Store less at once, or raise that limit.",
            refusal
        );

    /// <summary>Stores events up to a sequence number, or a snapshot for 0, and so fences all other writers.</summary>
    public Task StoreAsync(Operation[] operations, long lastSequenceNr, CancellationToken cancellationToken) =>
        CommitAsync(
            operations,
            head => new Head(Math.Max(head.SequenceNr, lastSequenceNr), _id, head.Version + 1),
            cancellationToken
        );

    /// <summary>Deletes without a put of the head, which a full store would refuse.</summary>
    public Task DeleteAsync(Operation[] operations, CancellationToken cancellationToken) =>
        CommitAsync(operations, head => head, cancellationToken);

    private async Task CommitAsync(Operation[] operations, Func<Head, Head> advance, CancellationToken token)
    {
        while (true)
        {
            var next = advance(_head);
            var transaction = Transaction
                .If(Conditions())
                .Then(next == _head ? operations : [.. operations, Operation.Put(_keys.Head, next.ToBytes())])
                .Else(Operation.Get(_keys.Head));
            var result = await _client.CommitAsync(transaction, token).ConfigureAwait(false);
            if (result.Succeeded)
            {
                _head = next;
                return;
            }

            // The head differs, which usually means a second writer. But an actor keeps running after a snapshot save
            // has timed out, and that save may have been applied. If the newer head has this writer's ID, adopt it and
            // try again.
            var stored = Head.From(result.Results[0]);
            _head = stored.WriterId == _id && stored.Version > _head.Version ? stored : throw Stale(stored);
        }
    }

    // A recovery loads the snapshot first and reads the head later. If another writer saves a snapshot in between, the
    // head matches although this actor never saw that snapshot. So check the snapshots too, until this writer has
    // stored a head of its own.
    private Condition[] Conditions() =>
        _head.WriterId == _id ? [_head.IsStoredAt(_keys.Head)] : [_head.IsStoredAt(_keys.Head), HasNoNewerSnapshot];

    private InvalidOperationException Stale(Head stored) =>
        new(
            $"A second writer has changed the persistence ID '{_keys.PersistenceId}', or the store was restored. This "
                + $"actor knows the events up to {_head.SequenceNr}, and the store those up to {stored.SequenceNr}. "
                + "The request changed nothing. Restart the actor, and run only one actor for each persistence ID."
        );
}
