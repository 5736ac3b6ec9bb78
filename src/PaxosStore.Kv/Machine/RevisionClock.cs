namespace PaxosStore.Kv.Machine;

/// <summary>
/// Chooses the revision of a restored store that cannot know how far its predecessor has counted. The clock gives one
/// above all earlier ones, if the stores have averaged fewer than 10,000 revisions a second. Revisions stay below
/// 10^14, because Lua prints only 14 digits.
/// </summary>
internal static class RevisionClock
{
    /// <summary>Exceeds the number of writes between a backup and the loss of its cluster.</summary>
    internal const long Margin = 1_000_000_000;

    /// <summary>No command writes so many revisions. One that adds them has skipped them.</summary>
    internal const long MinSkip = 1_000_000;

    private const long RevisionsPerMs = 10;
    private const long MaxLead = 1L << 52;

    // From the year 2025 to the year 2310. A clock beyond that leaves room for 10^13 revisions.
    private const long EpochUnixMs = 1_735_689_600_000;
    private const long MaxMs = 9_000_000_000_000;

    // The clock has passed this revision in April 2025, so a lower one does not come from it.
    private const long MinRevision = 100_000_000_000;

    /// <summary>
    /// Returns the bump that holds until the new cluster has a leader. The margin would put a recently restored store
    /// ahead of the clock.
    /// </summary>
    internal static long GetFirstBump(long revision) => revision < MinRevision ? Margin : 1;

    /// <summary>Returns the bump that takes a revision to the clock plus the store's lead.</summary>
    internal static long GetJump(long revision, long lead, long unixMs)
    {
        var clock = Read(unixMs) + Math.Clamp(lead, 0, MaxLead);
        if (clock > revision)
        {
            return clock - revision;
        }

        // The clock is late, or the store has outrun it. The clock's last digits still tell two restores apart.
        return revision < MinRevision ? 0 : Margin + (clock % MinRevision);
    }

    /// <summary>Returns how far a revision is ahead of the clock, or 0. An unset clock gives none.</summary>
    internal static long GetLead(long revision, long unixMs) =>
        Read(unixMs) is >= MinRevision and var clock ? Math.Max(0, revision - clock) : 0;

    private static long Read(long unixMs) =>
        (Math.Clamp(unixMs, EpochUnixMs, EpochUnixMs + MaxMs) - EpochUnixMs) * RevisionsPerMs;
}
