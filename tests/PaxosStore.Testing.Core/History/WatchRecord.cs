namespace PaxosStore.Testing.History;

/// <summary>One event as a watcher received it.</summary>
/// <param name="Revision">The revision of the change.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The new value; null for a delete.</param>
/// <param name="Previous">The previous value, if the watcher asked for it and got it.</param>
/// <param name="CreateRevision">The revision that created the key; 0 for a delete.</param>
/// <param name="Version">The key's version; 0 for a delete; or <see cref="NoVersion"/>.</param>
public readonly record struct SeenEvent(
    long Revision,
    string Key,
    string? Value,
    string? Previous,
    long CreateRevision,
    long Version
)
{
    /// <summary>The version of an event whose API reports neither a version nor a create revision.</summary>
    public const long NoVersion = -1;

    /// <summary>Gets the change as it is in the log.</summary>
    public KeyChange Change => new(Revision, Key, Value);
}

/// <summary>The kinds of replies on a watch stream.</summary>
public enum WatchReplyKind
{
    /// <summary>The watch is open.</summary>
    Created,

    /// <summary>The reply contains events.</summary>
    Events,

    /// <summary>The watcher has received all events up to the revision.</summary>
    Progress,

    /// <summary>The watch has ended.</summary>
    Canceled,
}

/// <summary>One reply on a watch stream.</summary>
/// <param name="Time">The time of arrival, as returned by <see cref="HistoryRecorder.Now"/>.</param>
/// <param name="Kind">The kind of reply.</param>
/// <param name="Revision">The revision in its header.</param>
/// <param name="Events">The events, in order.</param>
/// <param name="IsFragment">Whether the next reply continues this one.</param>
/// <param name="CompactRevision">The compacted revision, if that is why the watch was canceled; else 0.</param>
public sealed record WatchReply(
    long Time,
    WatchReplyKind Kind,
    long Revision,
    IReadOnlyList<SeenEvent> Events,
    bool IsFragment = false,
    long CompactRevision = 0
);

/// <summary>One stream of a watch, with all replies until it broke.</summary>
public sealed class WatchStream(string member, long start, long call)
{
    /// <summary>Gets the name of the member that served the stream.</summary>
    public string Member { get; } = member;

    /// <summary>Gets the requested start revision, or 0 to start after the current revision.</summary>
    public long Start { get; } = start;

    /// <summary>Gets the time of the request, as returned by <see cref="HistoryRecorder.Now"/>.</summary>
    public long Call { get; } = call;

    /// <summary>Gets the replies, in order.</summary>
    public List<WatchReply> Replies { get; init; } = [];
}

/// <summary>
/// A client's subscription over all its streams. Each stream continues after the last revision of the previous stream.
/// </summary>
public sealed class Subscription(
    int watcher,
    string prefix,
    bool previous = false,
    bool noPut = false,
    bool noDelete = false,
    bool fragment = false
)
{
    /// <summary>Gets the ID of the client.</summary>
    public int Watcher { get; } = watcher;

    /// <summary>Gets the prefix of the watched keys, or empty for all keys.</summary>
    public string Prefix { get; } = prefix;

    /// <summary>Gets a value indicating whether the client asks for previous values.</summary>
    public bool WantsPrevious { get; } = previous;

    /// <summary>Gets a value indicating whether the client excludes puts.</summary>
    public bool NoPut { get; } = noPut;

    /// <summary>Gets a value indicating whether the client excludes deletes.</summary>
    public bool NoDelete { get; } = noDelete;

    /// <summary>Gets a value indicating whether the client accepts large replies in parts.</summary>
    public bool Fragment { get; } = fragment;

    /// <summary>Gets the streams, in order.</summary>
    public List<WatchStream> Streams { get; init; } = [];

    /// <summary>
    /// Gets or sets a value indicating whether the client must have received everything at the end of the run.
    /// </summary>
    public bool ToTheEnd { get; set; }

    /// <summary>Returns whether the subscription includes a change.</summary>
    public bool Wants(KeyChange change) =>
        change.Key.StartsWith(Prefix, StringComparison.Ordinal) && !(change.IsDelete ? NoDelete : NoPut);

    /// <summary>Removes the events after a revision. All streams must have ended.</summary>
    public void EndAt(long revision)
    {
        foreach (var replies in Streams.Select(stream => stream.Replies))
        {
            for (var i = 0; i < replies.Count; i++)
            {
                replies[i] = replies[i] with { Events = [.. replies[i].Events.Where(e => e.Revision <= revision)] };
            }
        }
    }
}
