using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Watch;

/// <summary>What a watcher delivers.</summary>
/// <param name="Range">Keys watched.</param>
/// <param name="StartRevision">First revision to deliver; 0 = the one after the node's current revision.</param>
/// <param name="IncludePuts">False drops put events.</param>
/// <param name="IncludeDeletes">False drops delete events.</param>
public sealed record WatchSpec(KeyRange Range, long StartRevision, bool IncludePuts = true, bool IncludeDeletes = true)
{
    /// <summary>Whether the watcher sets <see cref="WatchBatch.TellProgress"/>.</summary>
    public bool Progress { get; init; }
}

/// <summary>
/// A cursor into the event history. It holds no queue: a slow consumer costs nothing but its cursor. For one consumer
/// at a time; <see cref="IDisposable.Dispose"/> may come from any thread.
/// </summary>
public interface IKvWatcher : IDisposable
{
    /// <summary>The store's revision when the watcher was opened.</summary>
    long CreatedRevision { get; }

    /// <summary>
    /// <see cref="TryRead"/> has returned every event for this watcher at or below this revision. Starts at
    /// <c>StartRevision − 1</c>.
    /// </summary>
    long DeliveredThrough { get; }

    /// <summary>
    /// Returns the next events in order: whole revisions, at most about <paramref name="maxBytes"/> bytes unless a
    /// single revision is larger. Returns none when the watcher has caught up. Never blocks.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.Compacted"/>: the cursor's revision is gone; <see cref="KvException.CompactRevision"/> is
    /// the lowest that is left.
    /// </exception>
    WatchBatch TryRead(int maxBytes);

    /// <summary>
    /// As <see cref="TryRead"/>, but waits for events or progress. Replaces the callback of <see cref="OnReady"/>.
    /// </summary>
    /// <exception cref="KvException">As from <see cref="TryRead"/>.</exception>
    /// <exception cref="OperationCanceledException">
    /// <paramref name="cancellationToken"/> fired. Nothing is lost: the next read continues from here.
    /// </exception>
    ValueTask<WatchBatch> ReadAsync(int maxBytes, CancellationToken cancellationToken);

    /// <summary>
    /// Sets the callback for when <see cref="TryRead"/> may have something new or will fail. It comes from any thread,
    /// possibly without need, and must be cheap and neither block nor throw. Set it before the first
    /// <see cref="TryRead"/>.
    /// </summary>
    void OnReady(Action callback);
}

/// <summary>Events returned by one read of a watcher.</summary>
/// <param name="Revision">
/// The store's revision that the read saw. The cursor stands there when <paramref name="CaughtUp"/>.
/// </param>
/// <param name="Events">Whole revisions in order.</param>
/// <param name="CaughtUp">Whether nothing is left up to <paramref name="Revision"/>.</param>
public readonly record struct WatchBatch(long Revision, IReadOnlyList<KvEvent> Events, bool CaughtUp)
{
    /// <summary>
    /// Users and roles at <see cref="Revision"/>, to check who may see the events; null when there are no events.
    /// </summary>
    public AuthState? Auth { get; init; }

    /// <summary>
    /// Whether the client must hear <see cref="Revision"/> after the events. A compaction may soon take the last
    /// revision that it has heard of, and it could not resume from there.
    /// </summary>
    public bool TellProgress { get; init; }
}
