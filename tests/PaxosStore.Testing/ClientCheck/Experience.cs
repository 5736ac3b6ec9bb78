namespace PaxosStore.Testing.ClientCheck;

/// <summary>The trouble that the programs of one library had in one run. The default value is no trouble.</summary>
internal readonly record struct Experience(
    int FailedCalls,
    int EndedWatches,
    int SilentWatches,
    int LostLocks,
    int StuckPrograms,
    int StaleReads,
    double LongestWaitSeconds
)
{
    /// <summary>Returns whether these programs read stale data, or lost something that the others kept.</summary>
    public bool IsWorseThan(Experience other) =>
        StaleReads > 0
        || EndedWatches > other.EndedWatches
        || EndedWatches + SilentWatches > other.EndedWatches + other.SilentWatches
        || LostLocks > other.LostLocks
        || StuckPrograms > other.StuckPrograms;

    /// <summary>Returns the text of a table's cell, with the losses in bold.</summary>
    public override string ToString()
    {
        (int Count, string Text)[] counts =
        [
            (FailedCalls, $"{FailedCalls} failed"),
            (EndedWatches, $"**{EndedWatches} ended**"),
            (SilentWatches, $"**{SilentWatches} silent**"),
            (LostLocks, $"**{LostLocks} lost**"),
            (StuckPrograms, $"**{StuckPrograms} stuck**"),
            (StaleReads, $"**{StaleReads} stale**"),
        ];
        var texts = counts.Where(pair => pair.Count > 0).Select(pair => pair.Text);
        return string.Join(", ", texts.Prepend($"{LongestWaitSeconds:F1} s"));
    }
}
