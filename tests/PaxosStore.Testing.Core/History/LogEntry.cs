namespace PaxosStore.Testing.History;

/// <summary>One change of one key at one revision, as a watch from the first revision shows it.</summary>
public readonly record struct KeyChange(long Revision, string Key, string? Value)
{
    /// <summary>Gets a value indicating whether the key was deleted.</summary>
    public bool IsDelete => Value is null;
}

/// <summary>The log that the store reports: every change in order, between the first and the last revision.</summary>
public sealed record LogDump(IReadOnlyList<KeyChange> Changes, long FirstRevision, long LastRevision)
{
    /// <summary>Gets the compactions that clients requested, whether they succeeded or not.</summary>
    public IReadOnlyList<Compaction> Compactions { get; init; } = [];

    /// <summary>Gets the restore that replaced the data, or null.</summary>
    public Restore? Restore { get; init; }

    /// <summary>
    /// Returns the revisions between the last recorded change before the restore and the restore. They may hold
    /// changes that the restore discarded before a watcher read them.
    /// </summary>
    public RevisionGap FindDiscarded() =>
        Restore is { Revision: var end }
            ? new RevisionGap(Changes.Select(c => c.Revision).LastOrDefault(r => r < end, FirstRevision - 1), end)
            : default;
}

/// <summary>A request to compact the history below a revision, with the time of its call.</summary>
public readonly record struct Compaction(long Call, long Revision);

/// <summary>The revisions between two others.</summary>
public readonly record struct RevisionGap(long After, long Before)
{
    /// <summary>Returns whether a revision lies within the gap.</summary>
    public bool Contains(long revision) => After < revision && revision < Before;
}
