using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Api.Etcd.Recipes;

/// <summary>Reads watch events and checks the caller's read permission for each batch.</summary>
internal sealed class EventCursor(CallerStore store, WatchSpec spec) : IDisposable
{
    private const int BatchBytes = 64 * 1024;

    private readonly IKvWatcher _watcher = store.Watch(spec);

    /// <summary>Waits for the next events. Returns whole revisions in order, at least one event.</summary>
    /// <exception cref="KvException">
    /// The events were compacted (<see cref="KvErrorCode.Compacted"/>), or the caller has lost its permission.
    /// </exception>
    internal async ValueTask<IReadOnlyList<KvEvent>> NextAsync(CancellationToken cancellation)
    {
        var batch = await _watcher.ReadAsync(BatchBytes, cancellation);
        if (batch.Auth is { } auth)
        {
            Authenticator.ThrowIfError(await store.CheckReadAsync(auth, spec.Range));
        }

        return batch.Events;
    }

    public void Dispose() => _watcher.Dispose();
}
