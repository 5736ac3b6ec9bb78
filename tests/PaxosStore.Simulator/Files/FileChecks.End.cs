using PaxosStore.Consensus;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Simulator.FullSystem;
using static PaxosStore.Simulator.FullSystem.HistoryChecker;

namespace PaxosStore.Simulator.Files;

/// <summary>The checks after the faults. Damaged bytes and undeletable files are still there.</summary>
internal sealed partial class FileChecks
{
    /// <summary>
    /// The time in which a member must recover. A snapshot may wait 30 s for a repair and then fail, and the next one
    /// follows after four times as long. A journal at its limit takes no vote meanwhile.
    /// </summary>
    public const long Patience = 180 * FilePlans.Second;

    private static readonly byte[] Padding = ReplyText.Bytes(new string(Requests.Padding, 32));

    private StoreWorkload Clients => (StoreWorkload)sim.Workload;

    private bool HasSmallDisks => plan.FileDisks![0].Bytes < FilePlans.AmpleBytes;

    /// <summary>Deletes the data on small disks, as an operator would. The members must then accept new data.</summary>
    public void RelieveSmallDisks()
    {
        if (HasSmallDisks)
        {
            DeleteEverything();
            Await("member does not recover", node => node.Files!.Level < Diagnostics.DiskLevel.RefusesData);
        }
    }

    public void CheckEnd()
    {
        Await("value not repaired", node => node.Files!.Read(() => GetValues(node).All(IsReadable)));
        Await("damaged file stays", node => !GetValues(node).Any(value => LiesOnDamage(node, value)));
        CutAllPower();
        Await("history has a gap", node => HasTrueHistory(node) || MayLackHistory);

        // A write that has been on its way for long may arrive after the delete, which must then be repeated.
        long slot;
        do
        {
            slot = _lastSlotWithValue;
            BeginBackups();
            DeleteEverything();
            Await("garbage stays", HasLittleGarbage);
            Execute(StepKind.EraseHistory);
            CrashDuringErasure();
            Await("erased value stays", node => FindErased(node) is null || _lastSlotWithValue > slot, FindErased);
        } while (_lastSlotWithValue > slot);
    }

    private static bool HasLargeValue(Value? value) =>
        value?.Commands.Any(command => command.Span.IndexOf(Padding) >= 0) == true;

    private static IEnumerable<LargeValue> GetValues(SimMember node) => StoredValues.Of(node.Files!.Machine.View);

    private static bool LiesOnDamage(SimMember node, LargeValue value) =>
        FileFaults.FindFile(node, value)?.HasFault(ValueFile.OffsetOf(value.Location), value.Length) == true;

    /// <summary>
    /// A collection is due at two files of garbage plus half of the state. It leaves the open file, one more, and half
    /// of the live bytes.
    /// </summary>
    private static bool HasLittleGarbage(SimMember node)
    {
        var liveBytes = GetValues(node).Sum(value => (long)value.Length);
        var stateBytes = node.Files!.Machine.View.SnapshotBytes;
        return node.Disk!.Values.DeletableBytes <= (2 * liveBytes) + (stateBytes / 2) + (4 * FileBytes);
    }

    /// <summary>Returns the name of a file that holds a large value or any history, or null.</summary>
    private static string? FindErased(SimMember node)
    {
        var disk = node.Disk!;
        var votes = node
            .Journal.Writes.SelectMany(write => write.Records)
            .Select(record => (record as AcceptRecord)?.Value ?? (record as LearnRecord)?.Value);
        return votes.Any(HasLargeValue)
            ? "the journal"
            : disk
                .Values.Deletable.Concat(disk.Snapshots.Deletable)
                .Where(file => file.Value.Content.IndexOf(Padding) >= 0)
                .Select(file => file.Key)
                .Concat(disk.History.Deletable.Select(file => file.Key))
                .FirstOrDefault();
    }

    /// <summary>Checks the oldest state and another one. Returns false if the member reports a gap.</summary>
    private bool HasTrueHistory(SimMember node)
    {
        var view = node.Files!.Machine.View;
        var oldest = Math.Max(1, view.Cluster.HistoryStart);
        foreach (var revision in (long[])[(oldest + view.Revision) / 2, oldest])
        {
            try
            {
                var found = ChangeReader
                    .Unrestricted(view)
                    .List(new EntryFilter(KeySpace.User, default), revision)
                    .Select(e => $"{ReplyText.Text(e.Name)}={ReplyText.Text(e.Content.Value ?? default)}@{e.Revision}");
                var expected = Clients
                    .Model.Keys.Live(Requests.AllKeys, revision)
                    .Select(kv => $"{kv.Name}={kv.Value}@{kv.ModRevision}");
                Check(
                    found.SequenceEqual(expected),
                    "history differs from the log",
                    $"n{node.Index + 1} at {revision}"
                );
            }
            catch (KvException e) when (e.Code is KvErrorCode.HistoryGap or KvErrorCode.Compacted)
            {
                return false;
            }
        }

        return true;
    }

    private void DeleteEverything()
    {
        Execute(StepKind.DeleteAll);
        Execute(StepKind.CompactAll);
    }

    /// <summary>Exposes each fsync that the run has missed, because no block is ever written without one.</summary>
    private void CutAllPower()
    {
        foreach (var node in nodes)
        {
            sim.Crash(node, Plan.Heartbeat, Ending.PowerFailure);
        }
    }

    private void BeginBackups()
    {
        foreach (var node in nodes.Where(node => node.Up && node.Disk!.Random.Below(4) == 0))
        {
            BeginBackup(node, 2 * FilePlans.Second);
        }
    }

    private void CrashDuringErasure()
    {
        foreach (var disk in nodes.Select(node => node.Disk!))
        {
            disk.EndsAtChange = disk.Random.Below(3) == 0 ? 1 + disk.Random.Below(20) : 0;
        }
    }

    private void Execute(StepKind kind) =>
        Check(Clients.TryExecute(kind, Patience), "cleanup stops working", $"{kind} gets no answer");

    /// <summary>Runs until all members meet a condition at the same time.</summary>
    private void Await(string invariant, Func<SimMember, bool> holds, Func<SimMember, string?>? describe = null)
    {
        var deadline = sim.Now + Patience;
        var goal = checker.AppliedAnywhere;
        while (nodes.FirstOrDefault(node => !node.Up || node.State.Applied < goal || !holds(node)) is { } late)
        {
            var disk = late.Disk!;
            Check(
                sim.Now < deadline,
                late.Up && late.State.Applied >= goal ? invariant : "healed members diverge",
                $"n{late.Index + 1} {describe?.Invoke(late)} at #{late.State.Applied} of {goal}: "
                    + $"{disk.Values.Bytes} B of values, {disk.Snapshots.Bytes} B of snapshots, {disk.FreeBytes} B free"
            );
            sim.RunUntil(sim.Now + FilePlans.Second);

            // The housekeeper of a member does the same.
            if (nodes.Any(node => node.Up && node.Files!.ErasureNeedsSlot))
            {
                Execute(StepKind.KeepAlive);
            }
        }
    }
}
