using System.Numerics;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>Checks messages against the senders' disks.</summary>
internal sealed partial class ProtocolChecker
{
    private readonly Dictionary<Ballot, long> _tenures = [];
    private readonly Dictionary<Ballot, int> _preparedBy = [];

    // The leader's watermark at the time of its confirmation request.
    private readonly Dictionary<(Ballot Ballot, long Number), (Slot Chosen, long At)> _asked = [];
    private Slot _announcedSlot;

    /// <summary>Checks a message to another node, or to another role of the same node.</summary>
    /// <param name="node">Index of the sender.</param>
    /// <param name="incarnation">The number of times that the sender has started.</param>
    /// <param name="tenure">Number of the sender's current leadership.</param>
    /// <param name="isRemote">Whether the receiver is another node.</param>
    /// <param name="message">The message.</param>
    /// <param name="now">True time, in microseconds.</param>
    public void OnSent(int node, int incarnation, long tenure, bool isRemote, Message message, long now)
    {
        switch (message)
        {
            // An old image may use a ballot again and promise it to itself. DirectoryFaults checks what follows.
            case Prepare or Promise when _nodes[node].HasOldImage:
                break;
            case Prepare m when isRemote:
                if (!_preparedBy.TryGetValue(m.Ballot, out var before))
                {
                    _preparedBy[m.Ballot] = incarnation;
                }
                else
                {
                    Check(
                        before == incarnation,
                        "ballot used twice",
                        $"n{node + 1} prepares {m.Ballot} again after a restart"
                    );
                }

                break;
            case Promise m:
                CheckMayAcknowledge(node, m.Ballot);
                var onDisk = _nodes[node].DurablePromise;
                Check(onDisk >= m.Ballot, "said before durable", $"n{node + 1} promises {m.Ballot}, on disk {onDisk}");
                break;
            case Accept m:
                OnAnnounced(node, m.Chosen);
                CheckVotesOfBallot(m.Ballot, m.Chosen);
                OnProposed(node, tenure, m, now);
                break;
            case Confirm { IsForElection: false } m:
                _asked[(m.Ballot, m.Number)] = (m.Chosen, now);
                OnCalledDone(m.DoneVersion);
                break;
            case Confirmed { IsForElection: false } m:
                var lacked = _nodes[node].MinLag;
                lacked[m.Ballot] = Math.Min(
                    lacked.GetValueOrDefault(m.Ballot, long.MaxValue),
                    GetHeartbeatWatermark(m.Ballot, m.Number) - m.Chosen
                );
                break;
            case ReadBarrierRequest m:
                CheckPromiseOfRead(node, m.Promised);
                break;
            case ReadRequested m:
                CheckPromiseOfRead(node, m.Promised);
                break;
            case ChosenUpTo m:
                OnAnnounced(node, m.Chosen);
                CheckVotesOfBallot(m.Ballot, m.Chosen);
                break;
            case Accepted m:
                CheckMayAcknowledge(node, m.Ballot);
                OnVoted(node, m);
                break;
        }
    }

    /// <summary>Checks that the journal holds every evicted value, and marks it as chosen.</summary>
    public void OnEvicted(int node, Slot through)
    {
        var facts = _nodes[node];
        if (through > facts.DurableChosen && !facts.IsLost)
        {
            throw new ViolationException(
                "evicted before durable",
                $"n{node + 1} evicts {through}, on disk {facts.DurableChosen} is chosen"
            );
        }

        facts.Evicted = Slot.Max(facts.Evicted, through);
    }

    /// <summary>
    /// Returns the leader's watermark one heartbeat interval before a confirmation. The leader measures lag from its
    /// heartbeats, and the confirmation may be a later read round.
    /// </summary>
    private Slot GetHeartbeatWatermark(Ballot ballot, long number)
    {
        var asked = _asked[(ballot, number)];
        var since = asked.At - Plan.Heartbeat;
        while (asked.At > since && _asked.TryGetValue((ballot, --number), out var earlier))
        {
            asked = earlier;
        }

        return asked.Chosen;
    }

    private void OnAnnounced(int node, Slot chosen)
    {
        for (; _announcedSlot < chosen; _announcedSlot = _announcedSlot.Next)
        {
            var isChosen = GetSlotFacts(_announcedSlot.Next).Chosen is not null;
            Check(
                isChosen,
                "announced what is not chosen",
                $"n{node + 1} says all up to {chosen}, but {_announcedSlot.Next} is not"
            );
        }
    }

    /// <summary>A leader that has proposed a slot may call it chosen only on the votes of its own ballot.</summary>
    private void CheckVotesOfBallot(Ballot ballot, Slot chosen)
    {
        if (chosen > _origin && GetSlotFacts(chosen).Find(ballot) is { } proposal)
        {
            var configuration = From(chosen).First().Configuration;
            Check(
                BitOperations.PopCount(proposal.Answered & GetVoterMask(configuration)) >= configuration.QuorumSize,
                "announced without own votes",
                $"only {FormatNodes(proposal.Answered)} have accepted {chosen} under {ballot}"
            );
        }
    }

    /// <summary>A read must carry every ballot that the acceptor has promised or voted in so far.</summary>
    private void CheckPromiseOfRead(int node, Ballot carried)
    {
        var facts = _nodes[node];
        Check(
            facts.IsLost || carried >= facts.HighestAcknowledged,
            "read hides a promise",
            $"n{node + 1} says {carried} after {facts.HighestAcknowledged}"
        );
    }

    /// <summary>Checks that an acceptor may promise or accept a ballot.</summary>
    private void CheckMayAcknowledge(int node, Ballot ballot)
    {
        var facts = _nodes[node];
        Check(!facts.IsLost, "lost directory votes", $"n{node + 1} speaks for {ballot} although it has lost records");
        Check(
            ballot >= facts.HighestAcknowledged,
            "promise taken back",
            $"n{node + 1} says {ballot} after {facts.HighestAcknowledged}"
        );
        facts.HighestAcknowledged = ballot;
    }

    private void OnProposed(int node, long tenure, Accept m, long now)
    {
        Check(m.Ballot.Member.Value == (ulong)node + 1, "two leaders", $"n{node + 1} proposes under {m.Ballot}");
        if (!_tenures.TryGetValue(m.Ballot, out var first))
        {
            _tenures[m.Ballot] = tenure;
            foreach (var (from, configuration) in From(m.First))
            {
                // The leader of an older ballot need not know a change that was chosen under a newer one.
                var isKnown = configuration.Version == 0 || GetSlotFacts(from - _alpha).ChosenUnder < m.Ballot;
                Check(
                    !isKnown || configuration.IsVoter(m.Ballot.Member),
                    "leads where it does not vote",
                    $"n{node + 1} under {m.Ballot} in {configuration}, which governs from {from}"
                );
                var promised = BitOperations.PopCount(
                    GetNodeMask(n => n.DurablePromise >= m.Ballot) & GetVoterMask(configuration)
                );
                Check(
                    promised >= configuration.QuorumSize,
                    "leads without a quorum",
                    $"n{node + 1} under {m.Ballot}, promised on {promised} disks of {configuration}, which "
                        + $"governs from {from}"
                );
            }
        }
        else
        {
            Check(first == tenure, "led twice under one ballot", $"n{node + 1} under {m.Ballot}");
        }

        var slot = m.First;
        foreach (var value in m.Values)
        {
            var facts = GetSlotFacts(slot);
            if (facts.Find(m.Ballot) is { } proposal)
            {
                Check(proposal.Value.Equals(value), "two values under one ballot", $"{slot} under {m.Ballot}");
            }
            else
            {
                Check(
                    slot - _watermark <= _alpha,
                    "voters not known",
                    $"{slot} is proposed while all up to {_watermark} is chosen"
                );
                ValidateValue(slot, value, m);
                if (value.Ballot == m.Ballot)
                {
                    _ownFirst.TryAdd(m.Ballot, slot);
                    Check(
                        value.Stopwatch == TimeSpan.Zero || _ownFirst[m.Ballot] <= _watermark,
                        "stopwatch runs early",
                        $"{slot} under {m.Ballot} reads {value.Stopwatch}, but {_ownFirst[m.Ballot]} is not chosen"
                    );
                }

                facts.Propose(m.Ballot, value, now);
            }

            slot = slot.Next;
        }
    }

    /// <summary>A leader may propose only no-ops and what clients and operators requested.</summary>
    private void ValidateValue(Slot slot, Value value, Accept m)
    {
        foreach (var command in value.Commands)
        {
            Check(Asked(command), "validity", "a command nobody asked for");
        }

        if (value.Next is { } next)
        {
            ValidateChange(slot, value, next, m);
        }
    }

    private void OnVoted(int node, Accepted m)
    {
        var facts = _nodes[node];
        for (var slot = m.First; slot < m.First + m.Count; slot = slot.Next)
        {
            var proposal = GetSlotFacts(slot).Find(m.Ballot);
            proposal?.Answered |= 1UL << node;
            if (slot <= facts.Base || slot <= facts.Evicted)
            {
                continue;
            }

            var voted = proposal is not null && (proposal.Voters & (1UL << node)) != 0;
            var kept =
                voted
                || (
                    GetSlotFacts(slot).Chosen is { } chosen && facts.Held(slot) is { } held && chosen.Equals(held.Value)
                );
            Check(
                kept,
                "said before durable",
                $"n{node + 1} accepted {slot} under {m.Ballot}, which is not on its disk"
            );
        }
    }
}
