using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Messages;

/// <summary>Gives a write with a time to live a lease of its own.</summary>
internal static class NewLease
{
    /// <summary>Runs a write with the given lease, or with a new one if it has a time to live.</summary>
    public static async Task<StoreMessage> RunAsync(
        IPaxosStoreClient store,
        TimeSpan? timeToLive,
        long leaseId,
        Func<long, Task<StoreMessage>> write
    )
    {
        if (timeToLive is not { } duration)
        {
            return await write(leaseId).ConfigureAwait(false);
        }

        if (leaseId != 0)
        {
            throw new ArgumentException("Set TimeToLive for a new lease, or LeaseId for an existing one, not both.");
        }

        var lease = await store.GrantLeaseAsync(duration).ConfigureAwait(false);
        var isUnused = false;
        try
        {
            var reply = await write(lease.Id).ConfigureAwait(false);
            isUnused = reply is CompareAndSetReply { Succeeded: false };
            return reply;
        }
        catch (PaxosStoreException e) when (e.Outcome == Outcome.DidNotHappen && e.Error != StoreError.Unavailable)
        {
            isUnused = true;
            throw;
        }
        finally
        {
            // A caller that polls a taken key would otherwise fill the store with leases. If the revocation fails, the
            // lease expires, and the caller still needs the result of its write.
            if (isUnused)
            {
                await store.RevokeLeaseAsync(lease.Id).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }
}
