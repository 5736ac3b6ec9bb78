using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>
/// One response of a watch stream: etcd's WatchResponse with the store's own events. <see cref="WatchFrameWriter"/>
/// encodes the events themselves, so an event costs no object for each watcher that sees it.
/// </summary>
internal sealed record WatchFrame(ulong ClusterId, ulong MemberId, long Revision, ulong Term, long WatchId)
{
    /// <summary>Whether the frame answers a create request.</summary>
    internal bool Created { get; init; }

    /// <summary>Whether the watcher has ended.</summary>
    internal bool Canceled { get; init; }

    /// <summary>When a compaction has ended the watcher: the oldest revision that can be watched.</summary>
    internal long CompactRevision { get; init; }

    /// <summary>Reason why the watcher was refused.</summary>
    internal string CancelReason { get; init; } = "";

    /// <summary>Whether more events of the same batch follow.</summary>
    internal bool Fragment { get; init; }

    /// <summary>Whether events include the key's previous version.</summary>
    internal bool PreviousKv { get; init; }

    /// <summary>The events, in order.</summary>
    internal ReadOnlyMemory<KvEvent> Events { get; init; }
}
