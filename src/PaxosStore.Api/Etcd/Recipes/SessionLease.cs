using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd.Recipes;

/// <summary>
/// The lease of a place in a queue: the client's own, or one granted for this call because the client named none. A
/// granted lease is kept alive while the call waits, and revoked when the call fails. After a success the client must
/// renew it for as long as it needs its place.
/// </summary>
internal sealed class SessionLease : IAsyncDisposable
{
    private const long TtlSeconds = 60;

    private readonly CallerStore _store;
    private readonly CancellationTokenSource? _done;
    private readonly Task _keeping = Task.CompletedTask;

    private SessionLease(CallerStore store, long id, TimeProvider? time)
    {
        _store = store;
        Id = id;
        if (time is null)
        {
            return;
        }

        _done = new CancellationTokenSource();
        _keeping = KeepAliveAsync(time, _done.Token);
    }

    /// <summary>Id of the lease.</summary>
    internal long Id { get; }

    /// <summary>Uses the client's lease, or grants one.</summary>
    /// <param name="store">The store.</param>
    /// <param name="lease">The client's lease, or 0 when it named none.</param>
    /// <param name="time">Clock.</param>
    /// <param name="cancellation">The call's end.</param>
    internal static async ValueTask<SessionLease> OpenAsync(
        CallerStore store,
        long lease,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (lease != 0)
        {
            return new SessionLease(store, lease, time: null);
        }

        var granted = (LeaseGrantResult)await store.ExecuteAsync(new LeaseGrantCommand(0, TtlSeconds), cancellation);
        return new SessionLease(store, granted.Id, time);
    }

    /// <summary>Revokes a lease that was granted for this call. The client's own lease stays.</summary>
    internal async ValueTask GiveUpAsync()
    {
        if (_done is null)
        {
            return;
        }

        try
        {
            await _store.UndoAsync(new LeaseRevokeCommand(Id));
        }
        catch (KvException)
        {
            // The lease runs out by itself.
        }
    }

    /// <summary>Stops renewing the lease.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_done is null)
        {
            return;
        }

        await _done.CancelAsync();
        await _keeping;
        _done.Dispose();
    }

    private async Task KeepAliveAsync(TimeProvider time, CancellationToken cancellation)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(TtlSeconds / 3), time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellation))
            {
                try
                {
                    await _store.ExecuteAsync(new LeaseKeepAliveCommand([Id]), cancellation);
                }
                catch (KvException)
                {
                    // The next tick tries again. If the lease ends, the waiting call finds its key gone.
                }
            }
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return;
        }
    }
}
