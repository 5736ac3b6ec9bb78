using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Startup;

namespace PaxosStore.Simulator;

/// <summary>Takes, sends and installs snapshots, and damages storage.</summary>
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

    private void RecordSnapshots(SimNode node)
    {
        var facts = _checker[node.Index];
        facts.Snapshot = node.Snapshots.All.FirstOrDefault(s => s.Intact)?.Slot ?? Slot.Zero;
        if (facts.Snapshot >= facts.Base)
        {
            facts.HasLogGap = false;
        }
    }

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
        Perform(node, Role.Learner, node.Replica.OnPieceStored(piece, node.Elapsed(_now)));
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

    // Storage faults, limited to what the cluster must tolerate.

    /// <summary>Returns whether the cluster must survive the loss of this node's disk.</summary>
    private bool CanSpare(SimNode node, bool journal)
    {
        if (node.Identity is null || node.Gone != StopReason.None || node.Wiped || node.HasOldImage)
        {
            return false;
        }

        var known = _nodes
            .Where(n => n != node && !IsBroken(n))
            .Select(n => _checker[n.Index].DurableChosen)
            .DefaultIfEmpty(Slot.Zero)
            .Max();
        foreach (var found in _checker.From(known.Next).Select(g => g.Configuration).Concat(_checker.Pending))
        {
            var configuration = found.Find(node.Id) is { Kind: MemberKind.Candidate }
                ? found.With(node.Id, MemberKind.Voter)
                : found;
            var broken = configuration.Voters.Count(v => v == node.Id || IsBroken(Node(v)));
            if (configuration.IsVoter(node.Id) && broken > (configuration.Voters.Length - 1) / 2)
            {
                return false;
            }
        }

        return _checker.CouldLose(node.Index, journal, Gone);
    }

    private bool IsBroken(SimNode node) =>
        node.Identity is null
        || node.Gone != StopReason.None
        || node.Wiped
        || !_checker[node.Index].Admitted
        || _checker[node.Index].HasLogGap;

    private ulong Gone =>
        _nodes
            .Where(n => n.Identity is null || n.Gone != StopReason.None || n.Wiped)
            .Aggregate(0UL, (mask, n) => mask | (1UL << n.Index));

    private void InjectStorageFault(SimNode node, Fault fault)
    {
        if (!CanSpare(node, fault.Kind != FaultKind.SnapshotDamage))
        {
            return;
        }

        // Nodes with no record of this node cannot distinguish a wiped former voter from a new member.
        var mayBeTakenForNew = _checker
            .Pending.Append(_checker.Newest)
            .Any(c => c.Find(node.Id) is { Kind: not MemberKind.Voter });
        if (fault.Kind == FaultKind.Wipe && mayBeTakenForNew && _checker.HadVote(node.Id))
        {
            return;
        }

        // A repair needs all voters.
        if (fault.Kind == FaultKind.Wipe && _nodes.Any(IsUnderRepair))
        {
            return;
        }

        if (node.Up)
        {
            Crash(node, fault.For);
        }

        switch (fault.Kind)
        {
            case FaultKind.JournalDamage or FaultKind.LastRecordDamage:
                DamageJournal(node, fault.Kind == FaultKind.LastRecordDamage);
                break;
            case FaultKind.OldImage:
                RestoreImage(node);
                break;
            case FaultKind.SnapshotDamage:
                DamageSnapshots(node, fault.Arg % 3 == 0);
                break;
            case FaultKind.Wipe:
                Wipe(node, fault.Arg);
                break;
        }

        _checker.CheckDisks();
    }

    /// <summary>Damages a journal, then executes the resulting startup decision.</summary>
    private void DamageJournal(SimNode node, bool hitsLastRecord)
    {
        var before = node.Journal.Writes.SelectMany(w => w.Records).ToImmutableArray();
        var lastWrite = node.Journal.LastWrite;
        if (!node.Journal.Damage(_storageRandom, hitsLastRecord))
        {
            if (node.Journal.LastWrite < lastWrite)
            {
                Counters.Damaged++;
                OnNewestWritesLost(node);
                _trace.Note(_now, node.Index, "has lost its last write");
            }

            return;
        }

        Counters.Damaged++;
        if (_defects.Journal == JournalDefect.EndsAtDamage)
        {
            ReplaceJournal(node, before[..(before.Length / 2)], wiped: false);
            return;
        }

        var journal = new JournalContents { Damage = "a bit has flipped", Salvaged = [.. node.Journal.Salvage()] };
        if (node.Decide(journal, node.Snapshots.All.FirstOrDefault(s => s.Intact)?.Base) is StartPlan plan)
        {
            var file = plan.Identity;
            node.Identity = new Identity(file.Node.Incarnation, file.Node.HasLostRecords, file.Start, file.JoinedAt);
        }
        else
        {
            // Only a node that knows no other voter may refuse the repair. The operator must replace such a node.
            var wasOnlyVoter = _checker.From(Slot.Zero.Next).Any(g => g.Configuration.Voters.All(v => v == node.Id));
            if (!wasOnlyVoter)
            {
                throw new ViolationException("start refused", $"n{node.Index + 1} refuses a repair");
            }

            node.Gone = StopReason.JournalLost;
            node.Retired = true;
            node.Wiped = true;
        }

        ReplaceJournal(node, [], wiped: false);
        _trace.Note(_now, node.Index, "finds its journal damaged");
    }

    private void DamageSnapshots(SimNode node, bool all)
    {
        foreach (var snapshot in node.Snapshots.All.Take(all ? 2 : 1))
        {
            snapshot.Damage();
        }

        if (node.Snapshots.Newest is null)
        {
            return;
        }

        Counters.Damaged++;
        RecordSnapshots(node);
        if (_checker[node.Index].Snapshot < _checker[node.Index].Base)
        {
            _checker[node.Index].HasLogGap = true;
        }

        _trace.Note(_now, node.Index, "finds snapshots damaged");
    }

    /// <summary>
    /// Gives a node empty disks under its old ID. The node either starts with its old flags or asks the other members
    /// to let it join.
    /// </summary>
    private void Wipe(SimNode node, int arg)
    {
        Counters.Wiped++;
        node.Wiped = true;
        node.Snapshots.Clear();
        ReplaceJournal(node, [], wiped: true);
        var joinedAt = node.Identity!.JoinedAt;
        var asks = node.Identity.JoinedAt > 0 || _plan.Voters == 1 || arg % 2 == 0;
        var joinBase = asks ? AskToJoin(node) : null;

        // A single founding member, or a node that joined later, stays down when no member answers it.
        if (asks && joinBase is null && (joinedAt > 0 || _plan.Voters == 1))
        {
            node.Gone = StopReason.JournalLost;
            node.Retired = true;
        }

        node.Identity = new Identity(
            ++_incarnations,
            false,
            joinBase ?? LogBase.Initial(_initialConfiguration),
            joinBase is null ? joinedAt : joinBase.Configurations[^1].Configuration.Version
        );
        _trace.Note(_now, node.Index, "has lost its disks");
    }

    private void ReplaceJournal(SimNode node, ImmutableArray<JournalRecord> records, bool wiped)
    {
        _checker.OnRecordsLost(node.Index, wiped);
        node.Journal.Replace(records);
        node.HasOldImage = false;
        OnDurable(node, records);
    }
}
