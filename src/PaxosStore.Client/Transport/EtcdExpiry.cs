namespace PaxosStore.Client.Transport;

/// <summary>Writes keys that expire on etcd, where a put has no time to live and each such key needs a lease.</summary>
internal static class EtcdExpiry
{
    /// <summary>Returns whether etcd has refused a put because of its time to live.</summary>
    /// <remarks>
    /// etcd skips fields that it does not know, and would keep the key for good. It is not enough to ask the server
    /// beforehand, because after a migration the same address leads to etcd. So such a put also names a lease and asks
    /// to keep the key's current one, a contradiction that only PaxosStore overlooks.
    /// </remarks>
    internal static bool IsRefusal(PaxosStoreException error) =>
        error is { Reason: "lease is provided", Outcome: Outcome.DidNotHappen };

    /// <summary>Grants a lease for each put with a time to live, and runs the transaction with those leases.</summary>
    internal static async Task<TransactionResult> CommitAsync(
        IPaxosStoreClient store,
        Transaction transaction,
        CancellationToken cancellationToken
    )
    {
        List<long> onSuccess = [];
        List<long> onFailure = [];
        try
        {
            var leased = transaction with
            {
                OnSuccess = await GrantAsync(transaction.OnSuccess, onSuccess).ConfigureAwait(false),
                OnFailure = await GrantAsync(transaction.OnFailure, onFailure).ConfigureAwait(false),
            };
            var result = await store.CommitAsync(leased, cancellationToken).ConfigureAwait(false);
            await RevokeAsync(result.Succeeded ? onFailure : onSuccess).ConfigureAwait(false);
            return result;
        }
        catch (PaxosStoreException e) when (e is { Outcome: Outcome.DidNotHappen, Error: not StoreError.Unavailable })
        {
            await RevokeAsync([.. onSuccess, .. onFailure]).ConfigureAwait(false);
            throw;
        }

        async Task<Operation[]> GrantAsync(IReadOnlyList<Operation> branch, List<long> leases)
        {
            Operation[] steps = [.. branch];
            for (var i = 0; i < steps.Length; i++)
            {
                if (steps[i] is PutOperation { TimeToLive: { } timeToLive } put)
                {
                    var lease = await store.GrantLeaseAsync(timeToLive, cancellationToken).ConfigureAwait(false);
                    leases.Add(lease.Id);
                    steps[i] = put with { TimeToLive = null, LeaseId = lease.Id };
                }
            }

            return steps;
        }

        // A caller that polls a taken key would otherwise fill the store with leases. If a revocation fails, the lease
        // expires, and the caller still needs the result of its write.
        async Task RevokeAsync(List<long> unused) =>
            await Task.WhenAll(unused.Select(id => store.RevokeLeaseAsync(id, cancellationToken)))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
