using System.Numerics;
using PaxosStore.Consensus;
using PaxosStore.Kv.Restore;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Lifecycle.Startup;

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
                DamageSnapshots(node, fault.AllSnapshots, fault.For);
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
            new JournalContents { Damage = "a bit has flipped", Summary = JournalSummary.From(node.Journal.Salvage()) },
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

        // The log may still hold everything, alone or with a snapshot that a crash has left.
        sim.Storage.RecordSnapshots(node);
        if (checker[node.Index].Snapshot < checker[node.Index].Base)
        {
            SetAside(node, node.ReadJournal(), downFor);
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
            outcome is StartPlan { Joining: not { BootstrapDigest: null } }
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
    /// Puts an old image of the journal back, if some peer can tell. The stories of <see cref="StoryPlans"/> cover
    /// the other images.
    /// </summary>
    private void RestoreImage(SimMember node)
    {
        if (node.Journal.ImagePosition is not { } position || FindWitnesses(node, position) == 0)
        {
            return;
        }

        sim.Counters.OldImages++;
        OnLost(node);
        node.Journal.RestoreImage();
        node.HasOldImage = true;
        checker[node.Index].HasOldImage = true;
    }

    /// <summary>Returns the mask of the peers whose disks hold a later position of a node's journal.</summary>
    private ulong FindWitnesses(SimMember node, long position) =>
        nodes
            .Where(peer =>
                peer.Journal.Writes.SelectMany(write => write.Records)
                    .OfType<PeerPositionRecord>()
                    .LastOrDefault(record => record.Member == node.Id)
                    ?.Position > position
            )
            .Aggregate(0UL, (mask, peer) => mask | (1UL << peer.Index));

    public void OnStarted(SimMember node) =>
        node.Witnesses = node.HasOldImage ? FindWitnesses(node, node.Journal.LastWrite) : 0;

    /// <summary>
    /// Checks what a node with an old image is about to do. It must not vote for a peer that can tell, nor lead by such
    /// a peer's promise. With other peers it can lose writes (exception 2 of the guarantees), which ends the run.
    /// </summary>
    public void CheckOldImage(SimMember node, IReadOnlyList<Outgoing> messages)
    {
        if (node.Proposer.Phase == ProposerPhase.Leading)
        {
            var voters = node.Acceptor.Configurations[0].Configuration;
            var unaware = ProtocolChecker.GetVoterMask(voters) & ~node.Witnesses;
            End(isExcused: BitOperations.PopCount(unaware) >= voters.QuorumSize, "leads");
        }

        foreach (var (_, _, message) in messages)
        {
            var ballot = message switch
            {
                Promise m => m.Ballot,
                Confirmed m => m.Ballot,
                Accepted m => m.Ballot,
                LocallyAccepted m => m.Ballot,
                _ => Ballot.None,
            };
            if (ballot != Ballot.None && ballot.Member != node.Id)
            {
                // Peers forget the position of a removed member once no configuration that governs lists it.
                var peer = sim.Node(ballot.Member);
                var canTell = (node.Witnesses & (1UL << peer.Index)) != 0;
                var isForgotten =
                    checker.Newest.Find(node.Id) is null && !peer.Acceptor.Configurations.MemberIds().Contains(node.Id);
                End(isExcused: !canTell || isForgotten, $"supports {ballot}");
            }
        }

        void End(bool isExcused, string action)
        {
            var what = $"n{node.Index + 1} {action} with an old image";
            sim.Counters.OldImagesUsed++;
            throw isExcused ? new GuaranteeEndedException(what) : new ViolationException("outdated member votes", what);
        }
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
