namespace PaxosStore.Api.Etcd.Recipes;

/// <summary>
/// A call that waits in a queue. When it fails, it removes what it has created: its place, and a lease granted for it.
/// </summary>
internal sealed class QueueCall(CallerStore caller, TimeProvider time, CancellationToken cancellation)
{
    /// <summary>Joins the queue and runs the call.</summary>
    /// <param name="name">The queue.</param>
    /// <param name="lease">The client's lease, or 0 when it named none.</param>
    /// <param name="value">Value of the place's key.</param>
    /// <param name="serve">Waits for the turn if necessary, and returns the reply.</param>
    internal async Task<T> RunAsync<T>(
        ReadOnlyMemory<byte> name,
        long lease,
        ReadOnlyMemory<byte> value,
        Func<KeyQueue, QueuePlace, Task<T>> serve
    )
    {
        await using var session = await SessionLease.OpenAsync(caller, lease, time, cancellation);
        var queue = new KeyQueue(caller);
        QueuePlace? place = null;
        try
        {
            // Don't cancel this write: the key could stay without a call that waits for it.
            place = await queue.JoinAsync(name, session.Id, value, CancellationToken.None);
            return await serve(queue, place);
        }
        catch
        {
            // A place that existed before belongs to another call with the same lease.
            if (place is { IsNew: true })
            {
                await queue.LeaveAsync(place);
            }

            await session.GiveUpAsync();
            throw;
        }
    }
}
