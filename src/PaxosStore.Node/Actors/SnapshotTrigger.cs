using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Requests a snapshot when the log since the last one reaches half the size of the state. Two snapshots and their logs
/// then use about three times the state size on disk, and the restart time depends only on the state size.
/// </summary>
/// <param name="maxSlots">The number of slots after which the threshold drops to an eighth of the state.</param>
/// <param name="bytes">Size of the last snapshot.</param>
/// <param name="minLogBytes">The minimum log size, which prevents frequent snapshots of a small state.</param>
/// <param name="headStart">The fraction, from 0 to 1, by which the first snapshot is brought forward.</param>
internal sealed class SnapshotTrigger(long maxSlots, long bytes, long minLogBytes = 16 << 20, double headStart = 0)
{
    private long _slotsSinceSnapshot = (long)(headStart * maxSlots);
    private long _logBytes = (long)(headStart * minLogBytes);
    private long _maxStateBytes;
    private bool _isBeingFetched;

    // The least garbage in the value files since an urgent collection began, or 0 after any other.
    private long _toleratedGarbageBytes;

    /// <summary>Gets whether a snapshot is being written.</summary>
    public bool IsRunning { get; private set; }

    /// <summary>
    /// Returns a different head start for each voter. All voters apply the same log and would otherwise write snapshots
    /// simultaneously. Staggering them leaves a quorum unaffected.
    /// </summary>
    public static double GetHeadStart(Configuration members, MemberId member) =>
        Math.Max(0.0, members.Voters.IndexOf(member)) / members.Voters.Length;

    /// <summary>
    /// Returns the size of a state for <see cref="IsDue"/>. A snapshot copies no large value, but they count a little,
    /// because a log of them is long and cheap to replay.
    /// </summary>
    public static long GetWeight(KvView view) => view.Held.MemoryBytes + (view.LargeBytes / 8);

    /// <summary>Records an applied entry. A unit of work counts like a byte of log, since replay repeats it.</summary>
    public void OnApplied(long valueBytes, long work = 0)
    {
        _slotsSinceSnapshot++;
        _logBytes += Math.Max(valueBytes, work);
    }

    /// <summary>
    /// Records that a peer is fetching a snapshot. Two newer snapshots would delete that one and restart the transfer,
    /// so the next snapshot waits until the log is as large as the last snapshot with its large values. A transfer then
    /// completes if it is faster than the log grows, and the log remains bounded.
    /// </summary>
    public void OnPieceRequested(SnapshotRequest request) => _isBeingFetched |= request.Index > 0;

    /// <summary>
    /// Returns whether to start a snapshot. The largest state since the last one counts. Otherwise a compaction would
    /// lower the threshold below the log, and the next small write would cause a whole snapshot.
    /// </summary>
    /// <param name="stateBytes">The <see cref="GetWeight"/> of the state.</param>
    /// <param name="largeBytes">The size of its large values.</param>
    public bool IsDue(long stateBytes, long largeBytes = 0)
    {
        _maxStateBytes = Math.Max(_maxStateBytes, stateBytes);
        if (_isBeingFetched && _logBytes < bytes + largeBytes)
        {
            return false;
        }

        var weight = Math.Max(_maxStateBytes, bytes);
        return !IsRunning
            && (
                _logBytes >= Math.Max(minLogBytes, weight / 2)
                || (_slotsSinceSnapshot >= maxSlots && _logBytes >= weight / 8)
            );
    }

    /// <summary>Returns whether the disk needs a snapshot before it is due.</summary>
    public bool IsUrgent(DiskBudget budget) => !IsRunning && budget.IsSnapshotUrgent(_logBytes, bytes);

    /// <summary>Returns whether the disk needs a collection, and the value files have new garbage to free.</summary>
    public bool IsCleaningUrgent(DiskBudget budget)
    {
        _toleratedGarbageBytes = Math.Min(_toleratedGarbageBytes, budget.GarbageBytes);
        return !IsRunning
            && budget.NeedsCleaning
            && budget.GarbageBytes - _toleratedGarbageBytes >= budget.SegmentBytes;
    }

    /// <summary>Records that a snapshot has begun its collection.</summary>
    public void OnCleaningStarted(DiskBudget budget) =>
        _toleratedGarbageBytes = budget.NeedsCleaning ? budget.GarbageBytes : 0;

    /// <summary>Records a snapshot from a peer. One of the member's own may still be running.</summary>
    public void OnInstalled(long size) => bytes = size;

    /// <summary>Records that a snapshot has started.</summary>
    public void OnSnapshotStarted()
    {
        IsRunning = true;
        _isBeingFetched = false;
        _slotsSinceSnapshot = 0;
        _logBytes = 0;
        _maxStateBytes = 0;
    }

    /// <summary>
    /// Records that a snapshot has finished. A <paramref name="size"/> of 0 means that it wrote nothing.
    /// </summary>
    public void OnSnapshotFinished(long size)
    {
        IsRunning = false;
        if (size > 0)
        {
            bytes = size;
        }
    }
}
