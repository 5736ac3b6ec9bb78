namespace PaxosStore.Node.History;

/// <summary>
/// Removes erased values from the journal and the snapshots: the journal begins a new file, and a snapshot after that
/// replaces all older files. The files show whether this is done, so a restart goes on with it.
/// </summary>
/// <param name="cleanSlot">The slot at which the journal begins.</param>
internal sealed class ErasureTracker(long cleanSlot)
{
    // The votes in the old file must be applied before the snapshot, or that file would stay.
    private static readonly TimeSpan SnapshotDelay = TimeSpan.FromSeconds(1);

    private long _erasedSlot;
    private TimeSpan _snapshotAt;
    private long _coveredSlot;
    private long _attemptedSlot;

    /// <summary>
    /// Returns whether the journal must begin a new file. That is true once for each erasure and start, because a crash
    /// may have left files that are truncated but not deleted.
    /// </summary>
    public bool TryBegin(long erasedSlot, TimeSpan now)
    {
        if (erasedSlot <= _erasedSlot)
        {
            return false;
        }

        _erasedSlot = erasedSlot;
        _snapshotAt = now + SnapshotDelay;
        return true;
    }

    /// <summary>
    /// Returns whether to take a snapshot. One that exists already truncates nothing, so it needs a new slot.
    /// </summary>
    public bool NeedsSnapshot(long appliedSlot, TimeSpan now) => IsDue(now) && appliedSlot != _attemptedSlot;

    /// <summary>Returns whether the erasure waits for another slot, which an idle cluster would not choose.</summary>
    public bool AwaitsSlot(long appliedSlot, TimeSpan now) => IsDue(now) && appliedSlot == _attemptedSlot;

    public void OnSnapshotStarted(long appliedSlot, TimeSpan now)
    {
        if (IsDue(now))
        {
            _coveredSlot = _erasedSlot;
            _attemptedSlot = appliedSlot;
        }
    }

    /// <summary>Returns whether the member must now give up its older snapshot and its log.</summary>
    public bool OnSnapshotWritten()
    {
        var isNew = _coveredSlot > cleanSlot;
        cleanSlot = Math.Max(cleanSlot, _coveredSlot);
        return isNew;
    }

    private bool IsDue(TimeSpan now) => _erasedSlot > cleanSlot && now >= _snapshotAt;
}
