namespace PaxosStore.Client;

/// <summary>Selects the changes to watch.</summary>
/// <param name="Range">The keys.</param>
public sealed record WatchRequest(KeyRange Range)
{
    /// <summary>The first revision to report; 0 for the changes after the watch has started.</summary>
    public long FromRevision { get; init; }

    /// <summary>Whether events include the entry before the change.</summary>
    public bool ReturnPrevious { get; init; }
}

/// <summary>
/// A batch of changes, which may be empty. The changes of one revision are never split across batches.
/// </summary>
/// <param name="Revision">The watch has reported all changes up to and including this revision.</param>
/// <param name="Events">The changes, in order.</param>
public sealed record WatchBatch(long Revision, IReadOnlyList<WatchEvent> Events)
{
    /// <summary>
    /// In a watch's first batch, an ID that changes when the store is restored or created anew. etcd has none.
    /// </summary>
    public string? Incarnation { get; init; }
}

/// <summary>A change of one key.</summary>
/// <param name="Kind">The kind of change.</param>
/// <param name="Entry">The new entry. After a delete it has only the key and the revision of the delete.</param>
/// <param name="Previous">The entry before the change, if there was one and the request asked for it.</param>
public sealed record WatchEvent(WatchEventKind Kind, Entry Entry, Entry? Previous = null);

/// <summary>The stored changes of a range of keys.</summary>
/// <param name="CompactRevision">The revision at which the stored history starts; 0 if none was removed.</param>
/// <param name="Events">The changes, oldest first.</param>
/// <param name="HasMore">Whether the limit left older changes out.</param>
public sealed record KeyHistory(long CompactRevision, IReadOnlyList<WatchEvent> Events, bool HasMore);

/// <summary>The kind of a <see cref="WatchEvent"/>.</summary>
public enum WatchEventKind
{
    /// <summary>The key was created or changed.</summary>
    Put,

    /// <summary>The key was deleted, or its lease ended.</summary>
    Delete,
}
