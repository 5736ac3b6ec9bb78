namespace PaxosStore.Api.Etcd.Recipes;

/// <summary>A call that waits in a queue. On failure, it removes any entry and lease that it created.</summary>
internal sealed class QueueCall(CallerStore caller, TimeProvider time, CancellationToken cancellation)
{
    /// <summary>Joins the queue and runs the call.</summary>
    /// <param name="name">The queue.</param>
    /// <param name="lease">The client's lease, or 0 to grant a new lease.</param>
    /// <param name="value">The value of the entry's key.</param>
    /// <param name="serve">Waits until the entry is first, and returns the reply.</param>
    internal async Task<T> RunAsync<T>(
        ReadOnlyMemory<byte> name,
        long lease,
        ReadOnlyMemory<byte> value,
        Func<KeyQueue, QueueEntry, Task<T>> serve
    )
    {
        await using var session = await QueueLease.OpenAsync(caller, lease, time, cancellation);
        var queue = new KeyQueue(caller);
        QueueEntry? entry = null;
        try
        {
            // Do not cancel this write. It could still be applied, and without its result the code below could not
            // remove the key, which would block the queue until its lease ends.
            entry = await queue.JoinAsync(name, session.Id, value, CancellationToken.None);
            return await serve(queue, entry);
        }
        catch
        {
            // An existing entry belongs to another call with the same lease.
            if (entry is { IsNew: true })
            {
                await queue.LeaveAsync(entry);
            }

            await session.RevokeIfOwnedAsync();
            throw;
        }
    }
}
