using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Recipes;

/// <summary>
/// The lease of a queue entry. If the client supplies no lease, this class grants one, keeps it alive while the call
/// waits, and revokes it if the call fails. After the call succeeds, the client must renew the lease.
/// </summary>
internal sealed class QueueLease : IAsyncDisposable
{
    private const long TtlSeconds = 60;

    private readonly CallerStore _store;
    private readonly CancellationTokenSource? _done;
    private readonly Task _keepAliveTask = Task.CompletedTask;

    private QueueLease(CallerStore store, long id, TimeProvider? time)
    {
        _store = store;
        Id = id;
        if (time is null)
        {
            return;
        }

        _done = new CancellationTokenSource();
        _keepAliveTask = KeepAliveAsync(time, _done.Token);
    }

    /// <summary>Gets the lease ID.</summary>
    internal long Id { get; }

    /// <summary>Uses the client's lease, or grants one.</summary>
    /// <param name="store">The store.</param>
    /// <param name="lease">The client's lease, or 0 to grant a new lease.</param>
    /// <param name="time">The clock for renewals.</param>
    /// <param name="cancellation">Cancelled when the call ends.</param>
    internal static async ValueTask<QueueLease> OpenAsync(
        CallerStore store,
        long lease,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (lease != 0)
        {
            return new QueueLease(store, lease, time: null);
        }

        var granted = (LeaseGrantResult)await store.ExecuteAsync(new LeaseGrantCommand(0, TtlSeconds), cancellation);
        return new QueueLease(store, granted.Id, time);
    }

    /// <summary>Revokes the lease if it was granted for this call.</summary>
    internal Task RevokeIfOwnedAsync(TimeProvider time) =>
        _done is null ? Task.CompletedTask : _store.UndoAsync(new LeaseRevokeCommand(Id), time);

    /// <summary>Stops renewing the lease.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_done is null)
        {
            return;
        }

        await _done.CancelAsync();
        await _keepAliveTask;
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
                    // Retry on the next tick. If the lease expires, the waiting call detects that its key was deleted.
                }
            }
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            return;
        }
    }
}
