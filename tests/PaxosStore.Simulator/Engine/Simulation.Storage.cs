using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Takes, sends and installs snapshots.</summary>
internal sealed partial class Simulation
{
    private void TakeSnapshotIfDue(SimNode node)
    {
        if (
            _plan.Extras.SnapshotEvery == 0
            || node.Writing is not null
            || !node.State.WantsSnapshot(node.SinceSnapshot)
        )
        {
            return;
        }

        var covers = node.Learner.Base;
        if (_defects.SnapshotAheadOfState)
        {
            covers = covers with { Through = covers.Through.Next };
        }

        node.Writing = (covers, node.State.Save());
        node.SinceSnapshot = 0;
        After(
            DrawStorageDelay(node, 4),
            new Event(EventKind.SnapshotDone, Node: node.Index, Incarnation: node.Incarnation)
        );
        if (_defects.CutBeforeDurable)
        {
            SendLocally(node, Role.Learner, Role.Acceptor, new Truncate(covers));
        }
    }

    private long DrawStorageDelay(SimNode node, int times) =>
        20
        + (long)(
            -Math.Log(1 - _storageRandom.NextUnit()) * _plan.DiskMean * times * _plan.Extras.DiskFactors[node.Index]
        );

    private void OnSnapshotDone(SimNode node)
    {
        var (covers, data) = node.Writing!.Value;
        node.Writing = null;
        var snapshot = Simulator.Snapshot.Make(covers, data());
        Counters.Snapshots++;
        StoreSnapshot(node, snapshot);
        if (CrashIfScheduled(node))
        {
            return;
        }

        if (node.Snapshots.Older is { } older)
        {
            SendLocally(node, Role.Learner, Role.Acceptor, new Truncate(older.Base));
        }

        // The acceptor must refuse to truncate slots that are not chosen.
        var acceptor = node.Acceptor;
        if (acceptor.Last <= acceptor.Chosen || _storageRandom.Below(4) > 0)
        {
            return;
        }

        var unchosen = new Truncate(new LogBase(acceptor.Last, default, acceptor.Configurations));
        Perform(node, Role.Acceptor, node.Replica.Step(Role.Acceptor, node.Id, unchosen, node.Instant(_now)));
    }

    /// <summary>Stores a durable snapshot and checks it.</summary>
    private void StoreSnapshot(SimNode node, Snapshot snapshot)
    {
        node.Snapshots.Add(snapshot);
        RecordSnapshots(node);
        _trace.Note(_now, node.Index, $"has a snapshot of {snapshot.Slot} on disk");
        _checker.CheckSnapshot(node.Index, snapshot, node.State.Read(snapshot.Data));
    }

    private void RecordSnapshots(SimNode node) =>
        _checker[node.Index].Snapshot = node.Snapshots.All.FirstOrDefault(s => s.Intact)?.Slot ?? Slot.Zero;

    /// <summary>Deletes old writes, or randomly skips the deletion. The next deletion then removes them.</summary>
    private void DeleteWrites(SimNode node, long through)
    {
        if (_storageRandom.Below(2) == 0)
        {
            return;
        }

        var deleted = node.Journal.Delete(through).ToArray();
        if (deleted.Length > 0)
        {
            Counters.Cuts++;
        }

        foreach (var record in deleted)
        {
            _checker.Deleted(node.Index, record);
        }
    }

    // Snapshots sent to other nodes.

    private Message ReadSnapshotChunk(SimNode node, SnapshotRequest m)
    {
        var snapshot =
            m.Slot == Slot.Zero ? node.Snapshots.Newest : node.Snapshots.All.FirstOrDefault(s => s.Slot == m.Slot);
        var size = _plan.Extras.PieceBytes;
        var count = snapshot is null ? 0 : (snapshot.Data.Length + size - 1) / size;
        if (snapshot is null || snapshot.Slot <= m.Above || m.Index >= count)
        {
            return new SnapshotGone(m.Slot);
        }

        var data = snapshot.Data.AsMemory(m.Index * size, Math.Min(size, snapshot.Data.Length - (m.Index * size)));
        return new SnapshotPiece(snapshot.Base, count, m.Index, BitConverter.GetBytes(snapshot.Digest), data);
    }

    private void OnChunkStored(SimNode node, SnapshotPiece piece)
    {
        if (piece.Index == 0)
        {
            node.IncomingSnapshot = new IncomingSnapshot(piece);
        }

        if (node.IncomingSnapshot is not { } intake)
        {
            node.Replica.AbandonSnapshotTransfer();
            return;
        }

        intake.Add(piece);
        var incarnation = node.Incarnation;
        Perform(node, Role.Learner, node.Replica.OnPieceStored(node.Elapsed(_now)));
        if (!node.Up || node.Incarnation != incarnation || (piece.Index + 1 < piece.Count && !_defects.InstallsPart))
        {
            return;
        }

        After(
            DrawStorageDelay(node, 2),
            new Event(EventKind.IncomingSnapshotDone, Node: node.Index, Incarnation: node.Incarnation)
        );
    }

    private void OnIncomingSnapshotDone(SimNode node)
    {
        if (node.IncomingSnapshot is not { } intake)
        {
            return;
        }

        var whole = intake.Whole;
        node.IncomingSnapshot = null;
        if (_defects.InstallsPart)
        {
            whole = Simulator.Snapshot.Make(whole.Base, whole.Data);
        }

        if (!whole.Intact)
        {
            node.Replica.AbandonSnapshotTransfer();
            return;
        }

        StoreSnapshot(node, whole);
        if (CrashIfScheduled(node))
        {
            return;
        }

        if (whole.Slot > node.Learner.LastDeliveredSlot)
        {
            Counters.Installed++;
            _loadChecker?.OnInstalled(node.Index, whole.Data.Length, _now);
            node.SinceSnapshot = 0;
            node.ExternalConfigurationVersion = whole.Base.Configurations[^1].Configuration.Version;
            node.State.Install(whole.Data);
            _trace.Note(_now, node.Index, $"installs the snapshot of {whole.Slot}");
            _checker.CheckSnapshot(node.Index, whole, node.State);
            _workload.OnInstalled(node, whole.Base);
        }

        if (CrashIfScheduled(node))
        {
            return;
        }

        Perform(node, Role.Learner, node.Replica.Install(whole.Base, node.Elapsed(_now)));
    }
}
