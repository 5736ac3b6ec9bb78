using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Injects the faults that take the newest writes from a journal, and checks that repairs end.</summary>
internal sealed partial class Simulation
{
    // A restarted node may write a few records on its own before a peer tells it that its journal is old.
    private const int MinWritesUndone = 5;

    /// <summary>Returns whether a node has been admitted before and must be admitted again.</summary>
    private bool IsUnderRepair(SimNode node) =>
        _checker[node.Index] is var facts
        && (
            facts.IsInDoubt
            || facts.HasLostRecords
            || (facts.Admitted ? node.Journal.HasUnreadableTail : node.Identity is { HasLostRecords: true })
        );

    /// <summary>
    /// Decides whether a crash is a power failure. A node in doubt needs all voters, so the power stays on once a node
    /// has lost its disk or the faults have ended.
    /// </summary>
    private Ending DrawEnding(bool tears)
    {
        if (_healed || _nodes.Any(n => n.Wiped))
        {
            return Ending.Kill;
        }

        if (tears)
        {
            return Ending.TornWrite;
        }

        return _faultRandom.Below(3) == 0 ? Ending.PowerFailure : Ending.Kill;
    }

    /// <summary>Tells the checker that a journal has lost its newest writes and kept the others.</summary>
    private void OnNewestWritesLost(SimNode node)
    {
        var records = node.Journal.Writes.SelectMany(w => w.Records).ToArray();

        // Without its first admission record, a voter cannot tell its journal from a new one, and may stop for good.
        var wasAdmitted = records.Any(r => r is AdmittedRecord or LossRecord) || node.Identity!.HasLostRecords;
        var facts = _checker[node.Index];
        facts.HasLostAdmission |= !wasAdmitted && facts.Admitted;
        node.Wiped |= facts.HasLostAdmission;
        _checker.OnRecordsLost(node.Index, wiped: false);
        OnDurable(node, [.. records.Where(r => r is not AdmittedRecord)]);
        facts.HasLostRecords &= wasAdmitted;
    }

    private void CopyDisk(SimNode node)
    {
        if (node.Up && node.Acceptor.IsAdmitted && _checker[node.Index].DurablePromise > Ballot.None)
        {
            node.Journal.TakeImage(node.Acceptor.Positions.Generation);
        }
    }

    /// <summary>
    /// Puts an old image of the journal back, if a peer can tell. Until a peer has told the node, no protocol can keep
    /// it from breaking its promises, so the node receives nothing else; see <see cref="IsHeldBack"/>.
    /// </summary>
    private void RestoreImage(SimNode node)
    {
        if (node.Journal.ImagePosition is not { } image)
        {
            return;
        }

        var undone = image with { Write = image.Write + MinWritesUndone };
        var records = _nodes.SelectMany(peer => peer.Journal.Writes).SelectMany(write => write.Records);
        if (!records.Any(r => r is PeerPositionRecord peer && peer.Node == node.Id && peer.Position.IsAfter(undone)))
        {
            return;
        }

        Counters.OldImages++;
        node.Journal.RestoreImage();
        OnNewestWritesLost(node);
        node.HasOldImage = true;
        _trace.Note(_now, node.Index, $"gets the image of its journal at {image} back");
    }

    /// <summary>Returns whether to drop a message because its receiver has not heard of its old image.</summary>
    private bool IsHeldBack(SimNode node, Role role, Message message)
    {
        if (!node.HasOldImage || node.HasHeardOfOldImage || role == Role.Facade)
        {
            return false;
        }

        if (message is not JournalReceipt receipt)
        {
            return role == Role.Acceptor ? message is not (Learned or Installed) : message is not Configured;
        }

        node.HasHeardOfOldImage =
            HasStarted(node, role) && receipt.Run != node.Nonce && receipt.Position.IsAfter(node.StartPosition);
        return false;
    }

    /// <summary>Returns whether all the voters that a node under repair must ask can answer it.</summary>
    private bool CanBeRepaired(SimNode node)
    {
        var known = node.Up ? node.Acceptor.Configurations : [];
        return CanAnswer(node)
            && _checker
                .From(KnownOn(node).Next)
                .Concat(known)
                .Select(g => g.Configuration)
                .Concat(_checker.Pending)
                .All(c =>
                    c.Voters.Select(Node).All(CanAnswer) && c.Voters.Select(Node).Count(IsDamaged) < c.QuorumSize
                );

        bool CanAnswer(SimNode voter) =>
            InCore(voter.Index)
            && voter is { Up: true, Wiped: false, HasOldImage: false }
            && !HasLostTruncatedSlots(voter)
            && (voter.Acceptor.IsAdmitted || voter.Acceptor.Loss != JournalLoss.None);

        static bool IsDamaged(SimNode voter) => voter.Acceptor.Loss == JournalLoss.Certain;
    }

    private void CheckRepairs()
    {
        RunWhileApplying(40 * Plan.ElectionTimeout, () => FindUnrepaired() is null);
        if (FindUnrepaired() is { } node)
        {
            throw new ViolationException("not repaired", $"n{node.Index + 1} does not vote again");
        }

        SimNode? FindUnrepaired() =>
            _nodes.FirstOrDefault(n => IsUnderRepair(n) && _checker.Newest.IsVoter(n.Id) && CanBeRepaired(n));
    }
}
