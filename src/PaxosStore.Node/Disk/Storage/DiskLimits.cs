namespace PaxosStore.Node.Disk.Storage;

/// <summary>
/// Decides what a filling disk gives up, from facts alone and on any thread. <c>docs/reference/storage.md</c> explains
/// the rules with an example.
/// </summary>
internal static class DiskLimits
{
    // The following sizes are in units of one journal file (DiskUsage.FileBytes, normally 8 MiB).

    // The free space that a truncation needs. It must write before it can delete, and that write may have to create a
    // whole new file. A failed journal write stops the member, so an eighth of a file is added as a margin.
    private const double TruncationFiles = 1.125;

    // The free space that snapshots and value files leave. If they left only TruncationFiles, the truncation's records
    // and the votes queued before them would not fit, and the new snapshot could never free the journal.
    private const double AfterSnapshotFiles = TruncationFiles + 0.5;

    // The free space that ordinary journal writes leave. Even the smallest vote may create a whole new file, and a
    // truncation must still fit after that.
    private const double FloorFiles = 2.5;

    // The margin of GetReserve, and the least quota in GetBound.
    private const int ReserveFiles = 5;
    private const int MinQuotaFiles = 8;

    /// <summary>The oldest file of a journal, its newest file and its spare file are partly unused.</summary>
    public const int PartlyUsedFiles = 3;

    // With its reserves, a store holds up to nine eighths of its quota. A restore holds the old store and the new one.
    private const int EighthsPerQuota = 8;
    private const int EighthsPerStore = EighthsPerQuota + 1;
    private const int StoresPerRestore = 2;

    // A filling disk degrades in three steps: the member deletes history files (1), refuses new data (2), and finally
    // stops writing its journal, and so stops voting (3).

    /// <summary>
    /// Returns the reserve: the free space for the next snapshot, and for the deletes that make it smaller.
    /// </summary>
    /// <remarks>
    /// Only a snapshot frees the journal and the value files. If new data could take its space, the member could never
    /// free anything again.
    /// </remarks>
    public static long GetReserve(DiskUsage disk) => disk.StateBytes + (ReserveFiles * disk.FileBytes);

    /// <summary>
    /// Step 1: returns the bytes of history files to delete to have twice the reserve; or less than 1.
    /// </summary>
    public static long GetHistoryExcess(DiskUsage disk) => (2 * GetReserve(disk)) - GetFree(disk);

    /// <summary>Step 1: returns whether the oldest history file stays although the disk is short of space.</summary>
    /// <remarks>
    /// The newest history holds the mistake that an operator will want to undo, and deleting it frees almost nothing. A
    /// nightly job that fills all disks for a few seconds would otherwise delete every copy of it. A mass
    /// delete makes one large file, which therefore stays too, until the member would have to refuse data for it.
    /// </remarks>
    public static bool KeepsHistoryFile(DiskUsage disk, long bytes) =>
        disk.HistoryBytes - bytes < disk.FileBytes / 2
        && (disk.HistoryBytes <= 2 * disk.FileBytes || MayWriteHistory(disk));

    /// <summary>Step 1: returns whether new history may be written. It never takes the reserve.</summary>
    public static bool MayWriteHistory(DiskUsage disk) => GetFree(disk) > GetReserve(disk);

    /// <summary>Returns the bytes that the disk lacks even without the history files; or less than 1.</summary>
    public static long GetShortage(DiskUsage disk) => GetHistoryExcess(disk) - disk.HistoryBytes;

    /// <summary>Returns the step that the disk has reached, as long as the journal can be written.</summary>
    public static DiskLevel GetLevel(DiskUsage disk) =>
        RefusesData(disk) ? DiskLevel.RefusesData
        : GetShortage(disk) > 0 ? DiskLevel.Short
        : DiskLevel.Ample;

    /// <summary>Step 3: returns whether the journal may take a write. A member that can't write doesn't vote.</summary>
    /// <param name="disk">The disk.</param>
    /// <param name="bytes">The size of the write.</param>
    /// <param name="isTruncating">
    /// Whether a truncation is part of the write or waits behind it. It may use the floor, because it frees space.
    /// </param>
    public static bool MayWrite(DiskUsage disk, long bytes, bool isTruncating) =>
        isTruncating
            ? bytes <= GetFreeBeyond(disk, TruncationFiles)
            : bytes <= GetFreeBeyond(disk, FloorFiles) && GetJournalSpace(disk) > 0;

    /// <summary>
    /// Returns the limit for the records that wait for the disk. Votes and fetched values can each reach it, and a
    /// truncation waits behind both, so each gets half of the space. Half a file is added, because with a limit of 0
    /// even an empty queue would count as full.
    /// </summary>
    public static long GetMaxBacklog(DiskUsage disk) => (Math.Max(0, GetJournalSpace(disk)) + (disk.FileBytes / 2)) / 2;

    /// <summary>Returns whether a new file fits, and leaves space for the truncation after a snapshot.</summary>
    public static bool Fits(DiskUsage disk, long bytes) => bytes <= GetFreeBeyond(disk, AfterSnapshotFiles);

    /// <summary>Returns the bytes that one garbage collection may copy. It leaves the space for its snapshot.</summary>
    /// <remarks>
    /// The originals stay until that snapshot is written, so copying takes space before it frees any. The copies get
    /// only half of the free space, because clients go on writing, and the snapshot might then no longer fit. They also
    /// count toward the bound. So even on a large disk they get only a 24th of the bound, about a quarter of the quota,
    /// or they could use up the journal's share and stop the member from voting.
    /// </remarks>
    public static long GetMaxCopy(DiskUsage disk) =>
        Math.Min((GetFreeBeyond(disk, AfterSnapshotFiles) - disk.StateBytes) / 2, GetBound(disk) / 24);

    /// <summary>Returns whether the member must free space soon, even at a higher cost.</summary>
    public static bool IsUnderPressure(DiskUsage disk) => GetShortage(disk) > 0 || IsJournalLong(disk);

    /// <summary>Returns the size that the journal, the snapshots and the value files never exceed together.</summary>
    public static long GetBound(DiskUsage disk)
    {
        // The bound follows from the quota. The data is largest during a restore, at 9/4 of the quota. If it is larger
        // still, the quota was lowered, so use the quota that its size implies. The old and the new snapshot of such a
        // store take 4.5 quotas. Six quotas leave 1.5 to the journal, which is the quarter in GetJournalLimit. Eight
        // more files allow for partly used ones.
        var impliedQuota = (disk.StateBytes + disk.LargeBytes) / EighthsPerStore * (EighthsPerQuota / StoresPerRestore);
        var quota = Math.Max(disk.QuotaBytes, impliedQuota);
        return (6 * Math.Max(quota, MinQuotaFiles * disk.FileBytes)) + (8 * disk.FileBytes);
    }

    /// <summary>Returns the largest quota whose <see cref="GetBound"/> a disk can hold.</summary>
    /// <remarks>
    /// A tiny disk holds no bound at all. It gets a 16th of its size, because a result of 0 or less would mean that the
    /// disk does not limit the quota.
    /// </remarks>
    public static long GetMaxQuota(long diskBytes) => Math.Max((diskBytes - (64 << 20)) / 6, diskBytes / 16);

    /// <summary>Step 2: returns whether the member refuses writes that add data.</summary>
    /// <remarks>
    /// While snapshots fail, the journal runs into its limit on any disk, and the member would stop voting. Refusing
    /// new data earlier leaves the rest of the journal to deletes and renewals.
    /// </remarks>
    public static bool RefusesData(DiskUsage disk) =>
        GetFree(disk) < GetReserve(disk)
        || GetJournalShare(disk) - disk.JournalBytes < FloorFiles * disk.FileBytes
        || (disk.IsSnapshotFailing && IsJournalLong(disk));

    /// <summary>Returns the size at which the journal takes only truncations.</summary>
    /// <remarks>
    /// Suppose that snapshots fail for a long time, and that the journal had no limit:
    /// <list type="number">
    /// <item>Deletes and renewals go on, and so does new data if the other members have space.</item>
    /// <item>The journal and the value files grow until they have taken the reserve.</item>
    /// <item>When snapshots work again, none fits any more, and nothing can ever be freed.</item>
    /// </list>
    /// A member that catches up may pass the limit. It has voted for new slots before it has the older ones, and no
    /// snapshot can free its journal until it has written those too.
    /// </remarks>
    public static long GetJournalLimit(DiskUsage disk)
    {
        var limit = Math.Min(GetBound(disk) / 4, GetJournalShare(disk));

        // On a disk that is smaller than the bound, leave a third each to the old snapshot and to the new one.
        limit = disk.TotalBytes > 0 ? Math.Min(limit, disk.TotalBytes / 3) : limit;

        // The eighth must exceed the 16th in IsJournalLong. Otherwise a member that catches up could reach its limit
        // before the journal counts as long, and so before it takes the snapshot that would let it go on.
        return Math.Max(limit, disk.PinnedBytes + (limit / 8));
    }

    /// <summary>
    /// Returns whether the journal is at three quarters of its limit, and a snapshot would shorten it.
    /// </summary>
    /// <remarks>
    /// The last quarter takes the writes that arrive during the snapshot, or the member would stop voting each time.
    /// The snapshot must be able to free a 16th. Otherwise a member that catches up, and whose journal can't be
    /// truncated yet, would write one useless snapshot after the other.
    /// </remarks>
    public static bool IsJournalLong(DiskUsage disk)
    {
        var limit = GetJournalLimit(disk with { PinnedBytes = 0 });
        return disk.JournalBytes >= limit / 4 * 3 && disk.JournalBytes - disk.PinnedBytes >= limit / 16;
    }

    /// <summary>
    /// Returns the free space, plus that of a snapshot in progress. Otherwise each snapshot that uses the reserve as
    /// intended would make the member refuse data.
    /// </summary>
    private static long GetFree(DiskUsage disk) => disk.FreeBytes + disk.NewSnapshotBytes;

    private static long GetFreeBeyond(DiskUsage disk, double files) => disk.FreeBytes - (long)(files * disk.FileBytes);

    private static long GetJournalSpace(DiskUsage disk) =>
        Math.Min(GetFreeBeyond(disk, FloorFiles), GetJournalLimit(disk) - disk.JournalBytes);

    /// <summary>Returns what the other files and the next snapshot leave of the bound.</summary>
    private static long GetJournalShare(DiskUsage disk)
    {
        var margin = (long)((PartlyUsedFiles + FloorFiles) * disk.FileBytes);
        var others = disk.SnapshotBytes + disk.UndeletedBytes + disk.ValueBytes + disk.StateBytes + margin;
        return disk.QuotaBytes > 0 ? GetBound(disk) - others : long.MaxValue;
    }
}
