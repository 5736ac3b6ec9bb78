using System.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// The barrier of one linearizable read, which a caller in this process has requested before its call. It is as good as
/// one that the call requests, because the caller had begun its read by then.
/// </summary>
internal sealed class EarlyBarrier(IKvStore store, CancellationToken cancellation)
{
    /// <summary>Gets the store that was asked. A restart of the member replaces it.</summary>
    public IKvStore Store => store;

    /// <summary>Gets the timestamp at which the read has begun.</summary>
    public long RequestedAt { get; } = Stopwatch.GetTimestamp();

    /// <inheritdoc cref="IKvStore.ReadAsync(ReadConsistency, CancellationToken)"/>
    public Task<KvView> View { get; } = store.ReadAsync(ReadConsistency.Linearizable, cancellation).AsTask();

    /// <summary>
    /// Returns the newest view behind the barrier. The call may have waited for its turn since the barrier, and garbage
    /// collection may have deleted values that the barrier's own view refers to.
    /// </summary>
    /// <exception cref="KvException">The barrier has failed.</exception>
    public async ValueTask<KvView> ReadAsync()
    {
        var confirmed = await View;
        var latest = store.View;
        return latest.AppliedSlot >= confirmed.AppliedSlot ? latest : confirmed;
    }
}
