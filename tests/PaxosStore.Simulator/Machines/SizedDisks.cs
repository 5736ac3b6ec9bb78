using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Node.Storage;

namespace PaxosStore.Simulator;

/// <summary>
/// Gives the disks a size, and drives the product's <see cref="DiskBudget"/> as the actors of a member do. The clients
/// ignore its level, like deletes and renewals.
/// </summary>
internal sealed class SizedDisks(Simulation sim, Plan plan)
{
    private const int SegmentBytes = DiskPlans.SegmentBytes;

    private readonly Disk[] _disks = [.. plan.Disks!.Select(disk => new Disk(disk))];

    private long StateBytes { get; } = new StateMachine(plan.Clients + 1, plan.Extras, Defects.None).Save()().Length;

    private DiskDefect Defect => sim.Defects.Disk;

    /// <summary>Forgets what only the last process knew.</summary>
    public void OnStarted(SimMember node)
    {
        var old = _disks[node.Index];
        _disks[node.Index] = new Disk(old.Plan) { ForeignBytes = old.ForeignBytes };
    }

    public void OnApplied(SimMember node, ChosenValue chosen) => _disks[node.Index].LogBytes += chosen.Value.Size;

    // The journal.

    /// <summary>Takes the acceptor's next write, which begins when it has room.</summary>
    public void Submit(SimMember node, ImmutableArray<JournalRecord> records)
    {
        _disks[node.Index].Unwritten = records;
        Write(node);
    }

    /// <summary>Begins the write that waits, if it has room.</summary>
    public void Write(SimMember node)
    {
        var disk = _disks[node.Index];
        var budget = Measure(node);
        var isTruncating = node.Roles.IsTruncating && Defect != DiskDefect.TruncationWaits;
        if (Defect == DiskDefect.JournalHasNoLimit)
        {
            budget = budget with { JournalBytes = 0, PinnedBytes = 0 };
        }

        node.Roles.MaxBacklogBytes = budget.MaxBacklogBytes;
        if (Defect != DiskDefect.WritesWithoutRoom && !budget.MayWrite(GetSize(disk.Unwritten), isTruncating))
        {
            sim.Counters.WritesWithoutRoom += disk.Unwritten.IsEmpty ? 0 : 1;
            if (node.Roles.TakeReplacedWrites() is > 0 and var through)
            {
                sim.Storage.DeleteWrites(node, through);
            }
        }
        else if (!disk.Unwritten.IsEmpty)
        {
            sim.BeginFlush(node, disk.Unwritten);
            disk.Unwritten = [];
            Check(node);
        }
    }

    // Snapshots.

    /// <summary>Gives up the older snapshot if the disk needs its room.</summary>
    public void DropOlderSnapshotIfNeeded(SimMember node)
    {
        if (node.Writing is null && Measure(node).KeepsOneSnapshot)
        {
            KeepOneSnapshot(node);
        }
    }

    /// <summary>Returns whether a snapshot begins, and takes its room.</summary>
    public bool TryBeginSnapshot(SimMember node, bool isDue)
    {
        var disk = _disks[node.Index];
        var budget = Measure(node);
        var lastBytes = node.Snapshots.Newest?.Data.Length ?? 0;
        isDue |= disk.RetriesAt is not null || budget.IsSnapshotUrgent(disk.LogBytes, lastBytes);
        if (!isDue || sim.Now < disk.RetriesAt || node.Learner.IsFetchingSnapshot)
        {
            return false;
        }

        (disk.RetriesAt, disk.LogBytes, node.SinceSnapshot, node.IncomingSnapshot) = (null, 0, 0, null);
        if (node.State.Applied == (node.Snapshots.Newest?.Slot.Number ?? 0))
        {
            return false;
        }

        if (!MakeRoom(node))
        {
            Fail(disk);
            return false;
        }

        return true;
    }

    /// <summary>Returns whether the snapshot that ends now has failed.</summary>
    public bool HasSnapshotFailed(SimMember node)
    {
        var disk = _disks[node.Index];
        var hasFailed =
            !sim.End.HasBegun && sim.Now >= disk.Plan.FailsFrom && sim.Now < disk.Plan.FailsFrom + disk.Plan.FailsFor;
        if (hasFailed)
        {
            Fail(disk);
        }

        return hasFailed;
    }

    /// <summary>Returns whether a snapshot from a peer has room.</summary>
    public bool TryBeginTransfer(SimMember node) => (node.Writing is null || FitsBesideOthers(node)) && MakeRoom(node);

    /// <summary>Checks the files of a node that has just taken room for a write or a snapshot.</summary>
    public void Check(SimMember node)
    {
        var budget = Measure(node);
        if (budget.FreeBytes < 0)
        {
            throw new ViolationException("disk overflows", $"n{node.Index + 1} lacks {-budget.FreeBytes} B");
        }

        if (budget.OwnBytes > budget.MaxBytes)
        {
            throw new ViolationException(
                "files exceed their bound",
                $"n{node.Index + 1} has {budget.OwnBytes} B of {budget.MaxBytes}, journal {budget.JournalBytes} B"
            );
        }
    }

    private static long GetSize(ImmutableArray<JournalRecord> records) => records.Sum(record => record.Size);

    /// <summary>The journal takes whole files, and one more: its oldest file begins with deleted writes.</summary>
    private static long GetJournalFileBytes(SimMember node)
    {
        var kept = node.Journal.Writes.Where(write => write.Number > node.Journal.Extent.DeletedThrough);
        var bytes = kept.Sum(write => GetSize(write.Records)) + GetSize(node.WriteInProgress);
        return (((bytes + SegmentBytes - 1) / SegmentBytes) + 1) * SegmentBytes;
    }

    private long GetSnapshotFileBytes(SimMember node) =>
        StateBytes
        * (node.Snapshots.All.Count + (node.Writing is null ? 0 : 1) + (node.IncomingSnapshot is null ? 0 : 1));

    private void Fail(Disk disk)
    {
        sim.Counters.SnapshotsFailed++;
        disk.RetriesAt = Defect == DiskDefect.SnapshotNotRetried ? null : sim.Now + Plan.ElectionTimeout;
    }

    private bool FitsBesideOthers(SimMember node) => Measure(node).FitsBeside(StateBytes, GetSnapshotFileBytes(node));

    private bool MakeRoom(SimMember node)
    {
        if (!FitsBesideOthers(node))
        {
            KeepOneSnapshot(node);
        }

        return Measure(node).Fits(StateBytes);
    }

    private void KeepOneSnapshot(SimMember node)
    {
        if (Defect != DiskDefect.KeepsTwoSnapshots && node.Snapshots.Newest is { } newest)
        {
            node.Snapshots.KeepNewest();
            sim.SendLocally(node, Role.Learner, Role.Acceptor, new Truncate(newest.Base));
        }
    }

    /// <summary>The foreign file takes only free space, and goes when the faults end.</summary>
    private DiskBudget Measure(SimMember node)
    {
        var disk = _disks[node.Index];
        var (size, own) = (disk.Plan.Bytes, GetJournalFileBytes(node) + GetSnapshotFileBytes(node));
        var wanted = Math.Min(size * (sim.Now - disk.Plan.FillsFrom) / disk.Plan.FillsFor, size - own);
        disk.ForeignBytes = sim.End.HasBegun ? 0 : Math.Max(disk.ForeignBytes, wanted);
        return new DiskBudget(size, size - own - disk.ForeignBytes)
        {
            OwnBytes = own,
            JournalBytes = node.Roles.JournalBytes,
            PinnedBytes = node.Roles.PinnedBytes,
            StateBytes = StateBytes,
            QuotaBytes = DiskPlans.QuotaBytes,
            SegmentBytes = SegmentBytes,
        };
    }

    private sealed class Disk(DiskPlan plan)
    {
        public DiskPlan Plan => plan;

        public long ForeignBytes { get; set; }

        /// <summary>Gets or sets the write that waits for room.</summary>
        public ImmutableArray<JournalRecord> Unwritten { get; set; } = [];

        /// <summary>Gets or sets the size of the values that were applied since the last snapshot began.</summary>
        public long LogBytes { get; set; }

        /// <summary>Gets or sets when a failed snapshot is repeated.</summary>
        public long? RetriesAt { get; set; }
    }
}
