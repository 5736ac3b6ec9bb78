using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>
/// Truncates journals. For members without <see cref="SimMember.Files"/>, it also takes, sends and installs snapshots.
/// </summary>
internal sealed class Storage(
    Simulation sim,
    Plan plan,
    ProtocolChecker checker,
    LoadChecker? loadChecker,
    SplitMix random
)
{
    public void TakeSnapshotIfDue(SimMember node)
    {
        if (node.Files is { } files)
        {
            files.TakeSnapshotIfDue();
            return;
        }

        if (plan.SnapshotEvery == 0 || node.Writing is not null)
        {
            return;
        }

        var isDue = node.State.WantsSnapshot(node.SinceSnapshot);
        if (!(sim.Disks?.TryBeginSnapshot(node, isDue) ?? isDue))
        {
            return;
        }

        var covers = node.Learner.Base;
        if (sim.Defects.SnapshotAheadOfState)
        {
            covers = covers with { Through = covers.Through.Next };
        }

        node.Writing = (covers, node.State.Save());
        node.SinceSnapshot = 0;
        sim.Disks?.Check(node);
        sim.After(
            DrawStorageDelay(node, 4),
            new Event(EventKind.SnapshotDone, Node: node.Index, Incarnation: node.Incarnation)
        );
        if (sim.Defects.CutBeforeDurable)
        {
            sim.SendLocally(node, Role.Learner, Role.Acceptor, new Truncate(covers));
        }
    }

    public long DrawStorageDelay(SimMember node, int times) =>
        20 + (long)(-Math.Log(1 - random.NextUnit()) * plan.DiskMean * times * node.DiskFactor);

    public void OnSnapshotDone(SimMember node)
    {
        var (covers, data) = node.Writing!.Value;
        node.Writing = null;
        if (sim.Disks?.TryEndSnapshot(node) == false)
        {
            return;
        }

        var snapshot = Snapshot.Make(covers, data());
        sim.Counters.Snapshots++;
        StoreSnapshot(node, snapshot);
        if (sim.CrashIfScheduled(node))
        {
            return;
        }

        if (node.Snapshots.Older is { } older)
        {
            sim.SendLocally(node, Role.Learner, Role.Acceptor, new Truncate(older.Base));
        }

        DeleteOldSnapshots(node);
        sim.Disks?.FreeSpace(node);

        // The acceptor must refuse to truncate slots that are not chosen.
        var acceptor = node.Acceptor;
        if (acceptor.Last <= acceptor.Chosen || random.Below(4) > 0)
        {
            return;
        }

        var unchosen = new Truncate(new LogBase(acceptor.Last, default, acceptor.Configurations));
        sim.Perform(node, node.Rules.Acceptor.Step(node.Id, unchosen, node.Instant(sim.Now)));
    }

    /// <summary>Stores a durable snapshot and checks it.</summary>
    public void StoreSnapshot(SimMember node, Snapshot snapshot)
    {
        node.Snapshots.Add(snapshot);
        RecordSnapshots(node);
        sim.Trace.Note(sim.Now, node.Index, $"has a snapshot of {snapshot.Slot} on disk");
        checker.CheckSnapshot(node.Index, snapshot.Base, node.State.Read(snapshot.Data));
    }

    public void RecordSnapshots(SimMember node) =>
        checker[node.Index].Snapshot = node.Snapshots.All.FirstOrDefault(s => s.Intact)?.Slot ?? Slot.Zero;

    private void DeleteOldSnapshots(SimMember node)
    {
        node.Snapshots.KeepOne();
        RecordSnapshots(node);
    }

    /// <summary>Deletes old writes. A disk without a size randomly leaves them to the next deletion.</summary>
    public void DeleteWrites(SimMember node, long through)
    {
        if (sim.Disks is null && sim.Files is null && random.Below(2) == 0)
        {
            return;
        }

        var deleted = node.Journal.Delete(through).ToArray();
        if (deleted.Length > 0)
        {
            sim.Counters.Cuts++;
        }

        foreach (var record in deleted)
        {
            checker.Deleted(node.Index, record);
        }
    }

    // Snapshots sent to other nodes.

    public Message ReadSnapshotChunk(SimMember node, SnapshotRequest m)
    {
        var snapshot = m.Slot == Slot.Zero || m.Slot == node.Snapshots.Newest?.Slot ? node.Snapshots.Newest : null;
        var size = plan.PieceBytes;
        var count = snapshot is null ? 0 : (snapshot.Data.Length + size - 1) / size;
        if (snapshot is null || snapshot.Slot <= m.Above || m.Index >= count)
        {
            return new SnapshotGone(m.Slot);
        }

        var data = snapshot.Data.AsMemory(m.Index * size, Math.Min(size, snapshot.Data.Length - (m.Index * size)));
        return new SnapshotPiece(snapshot.Base, count, m.Index, BitConverter.GetBytes(snapshot.Digest), data);
    }

    public void OnChunkStored(SimMember node, SnapshotPiece piece)
    {
        if (piece.Index == 0)
        {
            node.IncomingSnapshot = null;
            node.IncomingSnapshot = sim.Disks?.TryBeginTransfer(node) == false ? null : new IncomingSnapshot(piece);
            sim.Disks?.Check(node);
        }

        if (node.IncomingSnapshot is not { } intake)
        {
            node.Learner.AbandonSnapshotTransfer();
            return;
        }

        intake.Add(piece);
        var incarnation = node.Incarnation;
        sim.Perform(node, node.Rules.Learner.OnPieceStored(node.Elapsed(sim.Now)));
        if (!node.Up || node.Incarnation != incarnation || (piece.Index + 1 < piece.Count && !sim.Defects.InstallsPart))
        {
            return;
        }

        sim.After(
            DrawStorageDelay(node, 2),
            new Event(EventKind.IncomingSnapshotDone, Node: node.Index, Incarnation: node.Incarnation)
        );
    }

    public void OnIncomingSnapshotDone(SimMember node)
    {
        if (node.IncomingSnapshot is not { } intake)
        {
            return;
        }

        var whole = intake.Whole;
        node.IncomingSnapshot = null;
        if (sim.Defects.InstallsPart)
        {
            whole = Snapshot.Make(whole.Base, whole.Data);
        }

        if (!whole.Intact)
        {
            node.Learner.AbandonSnapshotTransfer();
            return;
        }

        StoreSnapshot(node, whole);
        if (sim.CrashIfScheduled(node))
        {
            return;
        }

        DeleteOldSnapshots(node);
        if (whole.Slot > node.Learner.LastDeliveredSlot)
        {
            sim.Counters.Installed++;
            loadChecker?.OnInstalled(node.Index, whole.Data.Length, sim.Now);
            node.SinceSnapshot = 0;
            node.ExternalConfigurationVersion = whole.Base.Configurations[^1].Configuration.Version;
            node.State.Install(whole.Data);
            sim.Trace.Note(sim.Now, node.Index, $"installs the snapshot of {whole.Slot}");
            checker.CheckSnapshot(node.Index, whole.Base, node.State);
            sim.Workload.OnInstalled(node, whole.Base);
        }

        if (sim.CrashIfScheduled(node))
        {
            return;
        }

        sim.Perform(node, node.Rules.Learner.Install(whole.Base, node.Elapsed(sim.Now)));
    }
}
