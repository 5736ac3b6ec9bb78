using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>
/// The equivalent of etcd's WatchResponse. <see cref="WatchFrameWriter"/> encodes the store's events directly, which
/// avoids one allocation per event and watcher.
/// </summary>
internal sealed record WatchFrame(ulong ClusterId, ulong MemberId, long Revision, ulong Term, long WatchId)
{
    /// <summary>Whether the frame answers a create request.</summary>
    internal bool Created { get; init; }

    /// <summary>Whether the watcher has ended.</summary>
    internal bool Canceled { get; init; }

    /// <summary>The oldest available revision, if a compaction cancelled the watcher.</summary>
    internal long CompactRevision { get; init; }

    /// <summary>The reason why the watcher was rejected.</summary>
    internal string CancelReason { get; init; } = "";

    /// <summary>Whether more events of the same batch follow.</summary>
    internal bool Fragment { get; init; }

    /// <summary>Whether events include the key's previous version.</summary>
    internal bool PreviousKv { get; init; }

    /// <summary>The events, in order.</summary>
    internal ReadOnlyMemory<KvEvent> Events { get; init; }
}
