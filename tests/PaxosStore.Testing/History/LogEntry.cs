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
}

/// <summary>A request to compact the history below a revision, with the time of its call.</summary>
public readonly record struct Compaction(long Call, long Revision);
