namespace PaxosStore.Node.Storage;

/// <summary>
/// Divides a member's disk between the journal, the snapshots and the value files. Only a snapshot frees the journal
/// and the value files, so neither gets the room of the next snapshot. See <c>docs/reference/storage.md</c>.
/// </summary>
/// <param name="TotalBytes">The size of the disk; 0 if it is unknown.</param>
/// <param name="FreeBytes">The free space of the disk.</param>
internal readonly record struct DiskBudget(long TotalBytes, long FreeBytes)
{
    /// <summary>The size of the member's journal, snapshots, value files and history files on this disk.</summary>
    public long OwnBytes { get; init; }

    /// <inheritdoc cref="Consensus.Roles.JournalBytes"/>
    public long JournalBytes { get; init; }

    /// <inheritdoc cref="Consensus.Roles.PinnedBytes"/>
    public long PinnedBytes { get; init; }

    /// <summary>The unused ends of the journal's files, which large writes leave.</summary>
    public long WastedBytes { get; init; }

    /// <summary>The size that a snapshot of the present state may have.</summary>
    public long StateBytes { get; init; }

    /// <summary>The approximate size of the large values in the present state.</summary>
    public long LargeBytes { get; init; }

    /// <summary>The size of the value files, with their garbage and the values that wait for the disk.</summary>
    public long ValueBytes { get; init; }

    /// <summary>The cluster's quota; 0 for none.</summary>
    public long QuotaBytes { get; init; }

    /// <summary>Whether the last snapshot has failed.</summary>
    public bool IsSnapshotFailing { get; init; }

    /// <summary>The size of one file of the journal. All margins are multiples of it.</summary>
    public long SegmentBytes { get; init; } = 8 << 20;

    /// <summary>The size that the journal, the snapshots and the value files never exceed.</summary>
    public long MaxBytes => (6 * SizingBytes) + (8 * SegmentBytes);

    /// <summary>The part of <see cref="MaxBytes"/> that two of the largest snapshots leave to the journal.</summary>
    public long MaxJournalBytes =>
        Math.Min((SizingBytes / 2 * 3) + (4 * SegmentBytes), TotalBytes > 0 ? TotalBytes / 3 : long.MaxValue);

    /// <summary>
    /// The limit for the records that wait for the disk. Votes and fetched values can each reach it, and a truncation
    /// waits behind both, so each gets half of the room.
    /// </summary>
    public long MaxBacklogBytes => (Math.Max(0, JournalRoom) + (SegmentBytes / 2)) / 2;

    /// <summary>Whether the journal takes only truncations until a snapshot has freed it.</summary>
    public bool IsJournalAtLimit => JournalBytes >= JournalLimit;

    /// <summary>Whether the journal is near its limit, or leaves little more than the room for a snapshot.</summary>
    public bool NeedsSnapshot => IsJournalLong || Room < StateBytes + (4 * SegmentBytes);

    /// <summary>Whether the member gives up its older snapshot, and the log that only this one needs.</summary>
    public bool KeepsOneSnapshot => IsJournalLong || Room < StateBytes + LogMargin || NeedsCleaning;

    /// <summary>The approximate part of <see cref="ValueBytes"/> that the present state does not need.</summary>
    public long GarbageBytes => Math.Max(0, ValueBytes - LargeBytes);

    /// <summary>Whether the value files must give up all the garbage that they can.</summary>
    public bool NeedsCleaning => ValueBytes > 0 && (ExcessValueBytes > 0 || ShortBytes > 0);

    /// <summary>The bytes that one collection of the value files may copy. It leaves room for its snapshot.</summary>
    public long CleaningBytes => Math.Min((TruncationRoom - (SegmentBytes / 2) - StateBytes) / 2, SizingBytes / 4);

    /// <summary>The bytes that the disk lacks for <see cref="DiskLevel.Ample"/>; or less than 1.</summary>
    public long ShortBytes => (2 * StateBytes) + LogMargin + (3 * SegmentBytes) - Usable;

    /// <summary>The bytes of history files to erase, before anything else gives way; or less than 1.</summary>
    public long HistoryExcessBytes => StateBytes + LogMargin + (2 * SegmentBytes) - Room;

    /// <summary>The level, as long as the journal can be written.</summary>
    public DiskLevel Level =>
        Usable < (2 * StateBytes) + (5 * SegmentBytes) || (IsSnapshotFailing && NeedsSnapshot) ? DiskLevel.RefusesData
        : ShortBytes > 0 ? DiskLevel.Short
        : DiskLevel.Ample;

    // A store can be 2.25 times as large as its quota, during a restore or after a delete of all keys.
    private long SizingBytes =>
        Math.Max(QuotaBytes > 0 ? Math.Max(QuotaBytes, StateBytes / 9 * 4) : StateBytes + LargeBytes, 8 * SegmentBytes);

    // Value files beyond their share take that of the journal, and so stop growing with it. Half a quota remains for
    // the copies of a collection, and for the values that the journal has ahead of them.
    private long ExcessValueBytes => Math.Clamp(ValueBytes + (2 * StateBytes) - (4 * SizingBytes), 0, ValueBytes);

    // The log that may arrive while a snapshot is written.
    private long LogMargin => Math.Max(4 * SegmentBytes, (StateBytes / 2) + (LargeBytes / 16));

    // The reserve takes the next file of the journal, and then still has room for a truncation.
    private long Room => FreeBytes - (SegmentBytes / 2 * 5);

    // The garbage in the value files does not count, since it takes room to free it.
    private long Usable => Room + OwnBytes - ValueBytes;

    private long TruncationRoom => FreeBytes - (SegmentBytes / 8 * 9);

    // A member that catches up must write on until its newest votes are chosen. No snapshot frees its journal before.
    private long JournalLimit =>
        Math.Max(MaxJournalBytes - WastedBytes - ExcessValueBytes, PinnedBytes + (MaxJournalBytes / 8));

    private long JournalRoom => Math.Min(Room, JournalLimit - JournalBytes);

    private bool IsJournalLong =>
        JournalBytes + WastedBytes + ExcessValueBytes > MaxJournalBytes / 4 * 3
        && JournalBytes - PinnedBytes > MaxJournalBytes / 16;

    /// <summary>Returns the largest quota whose <see cref="MaxBytes"/> a disk can hold.</summary>
    public static long MaxQuota(long diskBytes) => Math.Max((diskBytes - (64 << 20)) / 6, diskBytes / 16);

    /// <summary>Returns whether the journal may take a write.</summary>
    /// <param name="bytes">The size of the write.</param>
    /// <param name="isTruncating">Whether a truncation is part of the write or waits behind it.</param>
    public bool MayWrite(long bytes, bool isTruncating) =>
        isTruncating ? bytes <= TruncationRoom : bytes <= Room && JournalRoom > 0;

    /// <summary>Returns whether the disk needs a snapshot, and one would free enough to be worth its cost.</summary>
    /// <param name="logBytes">The size of the values that were applied since the last snapshot.</param>
    /// <param name="lastBytes">The size of the last snapshot.</param>
    public bool IsSnapshotUrgent(long logBytes, long lastBytes) =>
        NeedsSnapshot
        && logBytes > 0
        && (IsJournalAtLimit || logBytes >= SegmentBytes / 2 || StateBytes <= lastBytes - (2 * SegmentBytes));

    /// <summary>Returns whether a new snapshot fits, and leaves room for the truncation after it.</summary>
    public bool Fits(long snapshotBytes) => snapshotBytes + (SegmentBytes / 2) <= TruncationRoom;

    /// <summary>Returns whether a new snapshot fits beside the snapshots that the member keeps.</summary>
    public bool FitsBeside(long snapshotBytes, long keptBytes) =>
        snapshotBytes + LogMargin <= Room
        && snapshotBytes + keptBytes + ValueBytes + MaxJournalBytes + (4 * SegmentBytes) <= MaxBytes;
}
