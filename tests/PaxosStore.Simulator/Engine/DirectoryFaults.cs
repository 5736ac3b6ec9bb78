using PaxosStore.Consensus;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Startup;

namespace PaxosStore.Simulator;

/// <summary>Wipes and damages directories, and puts old copies back, as far as the guarantees allow.</summary>
internal sealed class DirectoryFaults(
    Simulation sim,
    SimMember[] nodes,
    ProtocolChecker checker,
    Guarantees guarantees,
    SplitMix random
)
{
    // A restarted node may write a few records on its own before a peer tells it that its journal is old.
    private const int MinWritesUndone = 5;

    /// <summary>An old copy is covered only while a peer can tell, so no further directory is lost meanwhile.</summary>
    public bool MayLose(ulong directory) =>
        guarantees.Tolerate(directory) && !nodes.Any(n => n is { HasOldImage: true, Retired: false });

    public void Inject(SimMember node, Fault fault)
    {
        if (node.Identity is null || checker[node.Index].IsLost || !MayLose(node.Identity.Directory))
        {
            return;
        }

        if (node.Up)
        {
            sim.Crash(node, fault.For);
        }

        switch (fault.Kind)
        {
            case FaultKind.JournalDamage:
                DamageJournal(node, fault.For);
                break;
            case FaultKind.SnapshotDamage:
                DamageSnapshots(node, fault.Arg % 3 == 0, fault.For);
                break;
            case FaultKind.OldImage:
                RestoreImage(node);
                break;
            case FaultKind.Wipe:
                sim.Counters.Wiped++;
                Retire(node);
                break;
        }
    }

    private void DamageJournal(SimMember node, long downFor)
    {
        var intact = node.Journal.Writes.SelectMany(write => write.Records).ToArray();
        if (!node.Journal.Damage(random))
        {
            return;
        }

        sim.Counters.Damaged++;
        if (sim.Defects.Journal == JournalDefect.EndsAtDamage)
        {
            OnLost(node);
            node.Journal.Replace([.. intact[..(intact.Length / 2)]]);
            return;
        }

        SetAside(
            node,
            new JournalContents { Damage = "a bit has flipped", Salvaged = [.. node.Journal.Salvage()] },
            downFor
        );
    }

    private void DamageSnapshots(SimMember node, bool all, long downFor)
    {
        foreach (var snapshot in node.Snapshots.All.Take(all ? 2 : 1).Where(snapshot => snapshot.Intact))
        {
            sim.Counters.Damaged++;
            snapshot.Damage();
        }

        // An older snapshot and the log after it may still hold everything.
        sim.Storage.RecordSnapshots(node);
        if (checker[node.Index].Snapshot < checker[node.Index].Base)
        {
            SetAside(node, new JournalContents { Writes = node.Journal.Writes }, downFor);
        }
    }

    /// <summary>
    /// Checks that the start does not resume from a directory that has lost data, and retires its node.
    /// </summary>
    public void SetAside(SimMember node, JournalContents journal, long downFor, JoiningDirectory? joining = null)
    {
        var snapshot = node.Snapshots.All.FirstOrDefault(s => s.Intact)?.Base;
        var outcome = node.Decide(journal, snapshot, joining);

        // A journal that is damaged in its first write has never voted, and simply begins again.
        if (
            outcome is StartPlan { Joining: not { Founding: null } }
            && checker[node.Index].DurablePromise > Ballot.None
        )
        {
            throw new ViolationException("damage unnoticed", $"n{node.Index + 1} starts with {outcome}");
        }

        if (outcome is StartRefusal && !checker.WasSoleMember(node.Id))
        {
            throw new ViolationException("start refused", $"n{node.Index + 1}: {outcome}");
        }

        Retire(node);
        if (sim.HasHosts)
        {
            sim.Hosts.SetAside(node, downFor, (outcome as StartPlan)?.FormerPeers);
        }
    }

    /// <summary>
    /// Puts an old image of the journal back, if a peer can tell. Until a peer has told the node, no protocol can keep
    /// it from breaking its promises, so the node receives nothing else; see <see cref="IsHeldBack"/>.
    /// </summary>
    private void RestoreImage(SimMember node)
    {
        var records = nodes
            .Where(peer => !peer.Retired)
            .SelectMany(peer => peer.Journal.Writes)
            .SelectMany(w => w.Records);
        var undone = node.Journal.ImagePosition + MinWritesUndone;
        if (!records.Any(r => r is PeerPositionRecord peer && peer.Member == node.Id && peer.Position > undone))
        {
            return;
        }

        sim.Counters.OldImages++;
        OnLost(node);
        node.Journal.RestoreImage();
        node.HasOldImage = true;
    }

    /// <summary>Returns whether to drop a message because its receiver has not heard of its old image.</summary>
    public bool IsHeldBack(SimMember node, int from, Role role, Message message)
    {
        if (!node.HasOldImage || node.HasHeardOfOldImage || role == Role.Facade)
        {
            return false;
        }

        if (message is not JournalReceipt receipt)
        {
            return role == Role.Acceptor ? message is not (Learned or Installed) : message is not Configured;
        }

        if (!sim.HasStarted(node, role) || receipt.Member != node.Id)
        {
            return false;
        }

        if (receipt.Run == node.Run)
        {
            node.ConfirmedBy.Add(from);
        }

        node.HasHeardOfOldImage = !node.ConfirmedBy.Contains(from) && receipt.Position > node.StartPosition;
        return false;
    }

    /// <summary>Ends a node for good, because its directory is gone.</summary>
    public void Retire(SimMember node)
    {
        if (node.Up)
        {
            sim.Die(node);
        }

        node.Retired = true;
        OnLost(node);
    }

    private void OnLost(SimMember node)
    {
        sim.Trace.Note(sim.Now, node.Index, "has lost its directory");
        checker[node.Index].IsLost = true;
        guarantees.OnLost(node.Identity!.Directory);
        if (guarantees.Hold)
        {
            checker.CheckHeldBy(EndChecks.Mask(guarantees.VoterSets.SelectMany(voters => voters)));
        }
    }
}
