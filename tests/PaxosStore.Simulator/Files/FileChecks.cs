using System.Globalization;
using PaxosStore.Consensus;
using PaxosStore.Diagnostics;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Facts;
using PaxosStore.Simulator.FullSystem;
using static PaxosStore.Simulator.FullSystem.HistoryChecker;

namespace PaxosStore.Simulator.Files;

/// <summary>
/// Checks the files of the members against what <c>docs/design/storage.md</c> promises. It looks at the disks and at
/// the values that a state refers to, and never asks the policy.
/// </summary>
internal sealed partial class FileChecks(Simulation sim, Plan plan, SimMember[] nodes, ProtocolChecker checker)
{
    private const int FileBytes = FilePlans.FileBytes;

    // The history's thread looks at the free space twice a second.
    private const long MaxHistoryDelay = 3 * FilePlans.Second;

    private readonly (int Incarnation, long Since)?[] _keepsHistory = new (int, long)?[nodes.Length];
    private long _maxStateBytes;
    private long _lastSlotWithValue;

    /// <summary>Gets or sets whether a fault excuses a gap in the history of all members.</summary>
    public bool MayLackHistory { get; set; } = plan.FileDisks!.Any(disk => FilePlans.MayFill(disk, plan.FaultsEnd));

    /// <summary>Gets whether no quorum of the running voters has space for new data.</summary>
    public bool RefusesData =>
        sim.Defects.Files != FileDefect.NeverRefusesData
        && MemberFacts.GetQuorumLevel(checker.Newest, id =>
            sim.Node(id) is { Up: true } node ? node.Files!.Level : null
        ) >= DiskLevel.RefusesData;

    public void OnApplied(ChosenValue chosen)
    {
        if (chosen.Slot.Number > _lastSlotWithValue && HasLargeValue(chosen.Value))
        {
            _lastSlotWithValue = chosen.Slot.Number;
        }
    }

    /// <summary>Tells the protocol's checker which snapshot would survive a power failure.</summary>
    public void OnNamesFlushed(SimMember node)
    {
        var slots = node.Disk!.Snapshots.DurableNames.Where(name => Path.GetExtension(name) == ".state")
            .Select(name => long.Parse(Path.GetFileNameWithoutExtension(name), CultureInfo.InvariantCulture));
        checker[node.Index].Snapshot = new Slot(slots.DefaultIfEmpty().Max());
    }

    /// <summary>Checks a state that a member has loaded or installed.</summary>
    public void CheckState(SimMember node, LogBase covers)
    {
        CheckValues(node, StoredValues.Of(node.Files!.Machine.View), $"the snapshot of {covers.Through}");
        checker.CheckSnapshot(node.Index, covers, node.State);
    }

    /// <summary>Checks that a garbage collection has given up no file that the state refers to.</summary>
    public static void CheckCollection(SimMember node)
    {
        var files = node.Files!;
        var isIntact = StoredValues.Of(files.Machine.View).All(value => !files.Values.IsFreed(value.Location));
        Check(isIntact, "value lost", $"n{node.Index + 1} has retired a file that its state needs");
    }

    /// <summary>Checks a member that has just taken space for a write of its journal.</summary>
    public void CheckSizes(SimMember node)
    {
        var (disk, view) = (node.Disk!, node.Files!.Machine.View);
        Check(disk.FreeBytes >= 0, "disk overflows", $"n{node.Index + 1} lacks {-disk.FreeBytes} B");
        _maxStateBytes = Math.Max(_maxStateBytes, view.SnapshotBytes + view.LargeBytes);
        var bytes = disk.JournalBytes + disk.Snapshots.Bytes + disk.Values.Bytes;
        var bound = (6 * Math.Max(_maxStateBytes, 8 * FileBytes)) + (8 * FileBytes);
        Check(bytes <= bound, "files exceed their bound", $"n{node.Index + 1} has {bytes} B of {bound}");
    }

    /// <summary>Checks that a disk gives up its older history before it refuses data for want of free space.</summary>
    public void OnHistoryStep(SimMember node)
    {
        var disk = node.Disk!;
        ref var keeps = ref _keepsHistory[node.Index];

        // Only the files with the newest half of a file's size may stay, and only up to the size of two.
        var bytes = disk.History.DeletableBytes;
        var largest = disk.History.Deletable.Select(file => file.Value.Length).DefaultIfEmpty().Max();
        var isNewest = bytes - largest < FileBytes / 2 && bytes <= 2 * FileBytes;
        if (isNewest || disk.FreeBytes >= 5 * FileBytes)
        {
            keeps = null;
            return;
        }

        keeps = keeps?.Incarnation == node.Incarnation ? keeps : (node.Incarnation, sim.Now);
        Check(
            sim.Now - keeps.Value.Since <= MaxHistoryDelay,
            "history stays on a full disk",
            $"n{node.Index + 1} has {disk.History.Bytes} B of it, and {disk.FreeBytes} B free"
        );
    }

    /// <summary>Pins a member's state, and reads its values after some time.</summary>
    public void BeginBackup(SimMember node, long time)
    {
        var pin = node.Files!.Machine.PinView();
        var values = StoredValues.Of(pin.View).ToList();
        if (sim.Defects.Files == FileDefect.DeletesUnderPin)
        {
            pin.Dispose();
        }

        var end = new FileWork(() =>
        {
            CheckValues(node, values, "a backup");
            pin.Dispose();
        });
        sim.After(time, new Event(EventKind.FileWork, node.Index, node.Index, Role.Facade, node.Incarnation, 0, end));
    }

    private static void CheckValues(SimMember node, IEnumerable<LargeValue> values, string owner)
    {
        foreach (var value in values)
        {
            Check(IsReadable(value), "value lost", $"n{node.Index + 1} lacks a value of {owner}");
        }
    }

    private static bool IsReadable(LargeValue value)
    {
        try
        {
            return value.TryCopyTo(new byte[value.Length]);
        }
        catch (KvException)
        {
            // Its file has been deleted.
            return false;
        }
    }
}
