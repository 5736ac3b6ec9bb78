namespace PaxosStore.Client;

/// <summary>A held lock, or the leadership of an election. Disposing it releases the lock to the next waiter.</summary>
/// <remarks>
/// Each contender puts the key <c>name/lease ID in hex</c>, and the oldest key wins, as in <c>etcdctl lock</c> and
/// <c>etcdctl elect</c>.
/// </remarks>
public sealed class StoreLock : IAsyncDisposable
{
    /// <summary>How long a caller that gives up still waits for the store.</summary>
    internal static readonly TimeSpan Grace = TimeSpan.FromSeconds(2);

    private readonly IPaxosStoreClient _store;
    private readonly string _name;

    private StoreLock(IPaxosStoreClient store, string name, StoreLease lease)
    {
        _store = store;
        _name = name;
        Lease = lease;
        Key = $"{name}/{lease.Id:x}";
    }

    /// <summary>The holder's key.</summary>
    public string Key { get; }

    /// <summary>
    /// The lease of the holder's key. Other keys attached to this lease are deleted when the lock is released.
    /// </summary>
    public StoreLease Lease { get; }

    /// <summary>
    /// A number that increases with each new holder. To block writes from a former holder, the protected resource
    /// should reject any token lower than the highest it has seen.
    /// </summary>
    public long FencingToken { get; private set; }

    /// <summary>
    /// A token that is canceled when the lease is about to expire, or when someone else has deleted the key. Releasing
    /// the lock does not cancel it.
    /// </summary>
    public CancellationToken Lost => Lease.Lost;

    /// <summary>A token that is canceled when the lock is lost or released.</summary>
    public CancellationToken Ended => Lease.Ended;

    /// <inheritdoc cref="StoreLease.IsHeld"/>
    public bool IsHeld => Lease.IsHeld;

    /// <summary>A condition that lets a transaction succeed only while this holder has the lock.</summary>
    public Condition StillHeld => Condition.CreateRevision(Key, FencingToken);

    /// <summary>Changes the value that observers of the election see.</summary>
    /// <exception cref="PaxosStoreException">The lock is lost, or the store is unavailable.</exception>
    public async Task ProclaimAsync(Bytes value, CancellationToken cancellationToken = default)
    {
        var transaction = Transaction.If(StillHeld).Then(Operation.Put(Key, value, Lease.Id));
        var result = await _store.CommitAsync(transaction, cancellationToken).ConfigureAwait(false);
        if (!result.Succeeded)
        {
            throw CreateLockLostException();
        }
    }

    /// <summary>Releases the lock. If the store is unavailable, the lock ends when its lease expires.</summary>
    public ValueTask DisposeAsync() => Lease.DisposeAsync();

    internal static KeyRange Contenders(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return KeyRange.Prefix(name + "/");
    }

    /// <summary>
    /// Returns null if the lock is still taken once <paramref name="giveUp"/> is canceled. That token ends only the
    /// wait for another contender, never a request, so a slow store does not make a free lock look taken.
    /// </summary>
    internal static async Task<StoreLock?> AcquireAsync(
        IPaxosStoreClient store,
        string name,
        Bytes value,
        LeaseOptions? options,
        CancellationToken giveUp,
        CancellationToken cancellationToken
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var lease = await store.CreateLeaseAsync(options, cancellationToken).ConfigureAwait(false);
        var contender = new StoreLock(store, name, lease);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lease.Lost);
        var isAcquired = false;
        try
        {
            var isFirst = giveUp.IsCancellationRequested
                ? await contender.TryTakeAsync(value, stop.Token).ConfigureAwait(false)
                : await contender.WaitInQueueAsync(value, giveUp, stop.Token).ConfigureAwait(false);
            if (!isFirst)
            {
                return null;
            }

            isAcquired = lease.IsHeld;
            return isAcquired ? contender : throw contender.CreateLockLostException();
        }
        catch (OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw contender.CreateLockLostException();
        }
        finally
        {
            if (!isAcquired)
            {
                await lease.ReleaseAsync(Grace).ConfigureAwait(false);
            }
        }
    }

    // Creates the key only if the lock has no contender. If a try joined the queue and then left it, another caller
    // could see its key in between, and be refused a lock that nobody holds.
    private async Task<bool> TryTakeAsync(Bytes value, CancellationToken cancellationToken)
    {
        var take = Transaction.If(Condition.Missing(Contenders(_name))).Then(Operation.Put(Key, value, Lease.Id));
        var result = await _store.CommitAsync(take, cancellationToken).ConfigureAwait(false);
        if (result.Succeeded)
        {
            OnKeyCreated(result.Revision);
        }

        return result.Succeeded;
    }

    private async Task EnqueueAsync(Bytes value, CancellationToken cancellationToken)
    {
        var create = Transaction
            .If(Condition.Missing(Key))
            .Then(Operation.Put(Key, value, Lease.Id))
            .Else(Operation.Get(Key));
        var result = await CommitAsync(create, cancellationToken).ConfigureAwait(false);
        OnKeyCreated(result.Results[0] is RangeResult existing ? existing.Entries[0].CreateRevision : result.Revision);
    }

    private void OnKeyCreated(long revision)
    {
        FencingToken = revision;
        _ = Lease.MonitorKeyAsync(Key, revision);
    }

    // Each waiter watches only its predecessor, so a release wakes one waiter.
    private async Task<bool> WaitInQueueAsync(
        Bytes value,
        CancellationToken giveUp,
        CancellationToken cancellationToken
    )
    {
        await EnqueueAsync(value, cancellationToken).ConfigureAwait(false);
        var findPredecessor = new RangeOperation(Contenders(_name))
        {
            MaxCreateRevision = FencingToken - 1,
            SortBy = SortBy.CreateRevision,
            Descending = true,
            Limit = 1,
            KeysOnly = true,
        };
        var check = Transaction.If(StillHeld).Then(findPredecessor);
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(giveUp, cancellationToken);
        while (true)
        {
            var isLastCheck = giveUp.IsCancellationRequested;
            var result = await CommitAsync(check, cancellationToken).ConfigureAwait(false);
            if (!result.Succeeded)
            {
                throw CreateLockLostException();
            }

            if (result.Results[0] is not RangeResult { Entries: [var predecessor] })
            {
                return true;
            }

            if (isLastCheck)
            {
                return false;
            }

            try
            {
                await _store.WaitForChangeAsync(predecessor.Key, result.Revision, waiting.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (giveUp.IsCancellationRequested)
            {
                // The predecessor may have left before the watch could report it, so check once more.
            }
        }
    }

    private Task<TransactionResult> CommitAsync(
        Transaction idempotentTransaction,
        CancellationToken cancellationToken
    ) => Outages.RetryAsync(() => _store.CommitAsync(idempotentTransaction, cancellationToken), cancellationToken);

    private PaxosStoreException CreateLockLostException() =>
        new(
            (Lease.Failure as PaxosStoreException)?.Error ?? StoreError.LeaseNotFound,
            Outcome.DidNotHappen,
            $"The lock '{_name}' is not held. {Lease.Failure?.Message ?? "Its key or lease has ended."} "
                + "Acquire it again.",
            Lease.Failure
        );
}
