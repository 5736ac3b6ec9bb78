using System.Numerics;
using System.Runtime.CompilerServices;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>The exception thrown when a run violates a global invariant.</summary>
internal sealed class ViolationException(string invariant, string detail) : Exception($"{invariant}: {detail}")
{
    /// <summary>Gets the name of the invariant, as in docs/internals/simulator.md.</summary>
    public string Invariant { get; } = invariant;
}

/// <summary>
/// Checks everything that nodes send, write and apply against the chosen log. The checker derives that log solely from
/// the nodes' disks. A value is chosen when a quorum of the slot's voters hold votes for it under one ballot. The
/// checks are incremental and run on every event.
/// </summary>
internal sealed partial class ProtocolChecker
{
    private readonly List<SlotFacts> _slots = [];
    private readonly NodeFacts[] _nodes;
    private readonly Func<Ballot, bool> _isLeading;

    public ProtocolChecker(Plan plan, Configuration first, Func<Ballot, bool> leads)
    {
        _clock = new ClockCheck(plan);
        _isLeading = leads;
        _nodes = [.. Enumerable.Range(0, plan.Nodes).Select(_ => new NodeFacts())];
        _governing.Add(new EffectiveConfiguration(Slot.Zero.Next, first));
    }

    /// <summary>Slots chosen so far.</summary>
    public int Chosen { get; private set; }

    /// <summary>Gets the highest slot whose effect some client has seen.</summary>
    public long Witnessed { get; private set; }

    /// <summary>Gets the highest slot applied anywhere.</summary>
    public long AppliedAnywhere { get; private set; }

    /// <summary>
    /// Gets or sets the predicate that tests whether a client sent a command. Nodes must not fabricate commands.
    /// </summary>
    public Func<ReadOnlyMemory<byte>, bool> Asked { get; set; } = _ => false;

    /// <summary>Gets the facts about a node.</summary>
    public NodeFacts this[int node] => _nodes[node];

    // Durable records.

    public void OnDurable(int node, JournalRecord record, long now)
    {
        var facts = _nodes[node];
        switch (record)
        {
            case PromiseRecord r:
                Check(
                    r.Ballot >= facts.DurablePromise,
                    "promise goes back on disk",
                    $"n{node + 1} {r.Ballot} after {facts.DurablePromise}"
                );
                OnPromised(facts, r.Ballot);
                break;
            case AcceptRecord r:
                Check(
                    r.Ballot >= facts.DurablePromise,
                    "vote below the promise on disk",
                    $"n{node + 1} {r.Ballot} at {r.Slot} under {facts.DurablePromise}"
                );
                OnPromised(facts, r.Ballot);
                facts.Hold(r.Slot, r.Ballot, r.Value);
                CountVote(node, r, now);
                break;
            case LearnRecord r:
                Check(
                    GetSlotFacts(r.Slot).Chosen is { } chosen && chosen.Equals(r.Value),
                    "learned what is not chosen",
                    $"n{node + 1} at {r.Slot}"
                );
                facts.Hold(r.Slot, new Ballot(long.MaxValue, default), r.Value);
                break;
            case ChosenRecord r:
                facts.DurableChosen = Slot.Max(facts.DurableChosen, r.Chosen);
                break;
            case BaseRecord r:
                Check(
                    r.Promised >= facts.DurablePromise,
                    "promise goes back on disk",
                    $"n{node + 1} {r.Promised} after {facts.DurablePromise}"
                );
                OnPromised(facts, r.Promised);
                foreach (var met in r.Peers)
                {
                    facts.Met.Add((met.Node, met.Incarnation));
                }

                facts.Base = Slot.Max(facts.Base, r.Base.Through);
                facts.DurableChosen = Slot.Max(facts.DurableChosen, r.Chosen);
                CheckBase(node, r.Base);
                CheckContiguous(node);
                break;
            case PeerIncarnationRecord r:
                facts.Met.Add((r.Node, r.Incarnation));
                break;
            case LossRecord r:
                Check(
                    r.Loss == JournalLoss.Possible
                        || !facts.Admitted
                        || facts.HasLostAdmission
                        || facts.HasUnrecordedRepair,
                    "loss without cause",
                    $"n{node + 1} takes its intact journal for an old one"
                );
                facts.IsInDoubt = true;
                facts.HasUnrecordedRepair = false;
                break;
            case AdmittedRecord:
                Check(
                    facts.DurableChosen >= facts.MustKnowChosen,
                    "admitted before it has learned",
                    $"n{node + 1} has recorded {facts.DurableChosen} as chosen, not {facts.MustKnowChosen}"
                );
                facts.IsInDoubt = false;
                var returns = !facts.Admitted && facts.HasLostRecords;
                facts.Admitted = true;
                facts.HasLostRecords = false;
                if (returns)
                {
                    CheckDisks();
                }

                break;
        }
    }

    private static void OnPromised(NodeFacts facts, Ballot ballot)
    {
        facts.DurablePromise = ballot;
        if (ballot > facts.Promised)
        {
            facts.Promised = ballot;
        }
    }

    private void CountVote(int node, AcceptRecord r, long now)
    {
        var slot = GetSlotFacts(r.Slot);
        var proposal = slot.Find(r.Ballot);
        Check(
            proposal is not null && proposal.Value.Equals(r.Value),
            "vote for what was not proposed",
            $"n{node + 1} at {r.Slot} under {r.Ballot}"
        );
        proposal!.Voters |= 1UL << node;
        proposal.Lost &= ~(1UL << node);
        var counted = _isLeading(r.Ballot) ? proposal.Lost : proposal.Lost & (1UL << ((int)r.Ballot.Node.Value - 1));
        var votes = proposal.Voters | counted;
        var configuration = GetConfigurationAt(r.Slot);
        if (BitOperations.PopCount(votes & GetVoterMask(configuration)) < configuration.QuorumSize)
        {
            return;
        }

        if (slot.Chosen is null)
        {
            slot.Chosen = proposal.Value;
            slot.ChosenUnder = r.Ballot;
            Chosen++;
            MoveWatermark();
        }

        Check(
            slot.Chosen.Equals(proposal.Value),
            "agreement",
            $"{r.Slot} chosen under {slot.ChosenUnder} and differently under {r.Ballot}"
        );
    }

    /// <summary>
    /// Checks a record that a node hands to its journal. The record must not contradict what the node has promised to
    /// others, unless the node has lost that promise and votes in doubt.
    /// </summary>
    public void CheckSubmittedRecord(int node, JournalRecord record, Acceptor acceptor)
    {
        if (record is not AcceptRecord r)
        {
            return;
        }

        Check(
            r.Ballot >= _nodes[node].HighestAcknowledged || (!acceptor.IsAdmitted && _nodes[node].HasLostRecords),
            "vote below what was promised to others",
            $"n{node + 1} {r.Ballot} at {r.Slot} after {_nodes[node].HighestAcknowledged}"
        );
    }

    /// <summary>Records that a node deleted a journal record, which its log base must cover.</summary>
    public void Deleted(int node, JournalRecord record)
    {
        var facts = _nodes[node];
        var slot = record switch
        {
            AcceptRecord r => r.Slot,
            LearnRecord r => r.Slot,
            _ => Slot.Zero,
        };
        if (slot > facts.Base)
        {
            facts.DropVote(slot);
        }
    }

    /// <summary>
    /// Checks after a crash that no quorum of admitted voters lacks a chosen value. This suffices, because the next
    /// leader asks a quorum of every configuration that governs a slot it does not hold, and an acceptor that has
    /// truncated a slot refuses a proposer that lacks it.
    /// </summary>
    public void CheckDisks()
    {
        for (var slot = new Slot(1); slot.Number <= _slots.Count; slot = slot.Next)
        {
            var facts = GetSlotFacts(slot);
            if (facts.Chosen is null)
            {
                continue;
            }

            var ignorant = GetNodeMask(n => n.Admitted && slot > n.Base && !n.Holds(slot, facts));
            var isSafe = From(slot)
                .Any(g =>
                    BitOperations.PopCount(ignorant & GetVoterMask(g.Configuration)) < g.Configuration.QuorumSize
                );
            Check(
                isSafe,
                "chosen value lost",
                $"{slot} is on the disks of {FormatNodes(GetNodeMask(n => n.Holds(slot, facts)))} only"
            );
        }

        for (var node = 0; node < _nodes.Length; node++)
        {
            CheckContiguous(node);
        }
    }

    /// <summary>
    /// Returns whether every chosen value stays safe, and on some disk, if a node loses its journal (or only its
    /// snapshots).
    /// </summary>
    public bool CouldLose(int node, bool journal, ulong gone)
    {
        for (var slot = new Slot(1); slot.Number <= _slots.Count; slot = slot.Next)
        {
            var facts = GetSlotFacts(slot);
            if (facts.Chosen is null)
            {
                continue;
            }

            var loses = 1UL << node;
            if ((GetNodeMask(n => n.Holds(slot, facts)) & ~gone & ~loses & GetVoterMask(Newest)) == 0)
            {
                return false;
            }

            var ignorant = GetNodeMask(n => n.Admitted && slot > n.Base && !n.Holds(slot, facts)) & ~loses;
            if (
                journal
                && !From(slot)
                    .Any(g =>
                        BitOperations.PopCount(ignorant & GetVoterMask(g.Configuration)) < g.Configuration.QuorumSize
                    )
            )
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Returns whether these nodes together hold every chosen value on their disks.</summary>
    public bool HoldAll(ulong nodes)
    {
        for (var slot = new Slot(1); slot.Number <= _slots.Count; slot = slot.Next)
        {
            var facts = GetSlotFacts(slot);
            if (facts.Chosen is not null && (GetNodeMask(n => n.Holds(slot, facts)) & nodes) == 0)
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Records that a node's journal is lost or damaged. The caller reports the records that are left through
    /// <see cref="OnDurable"/>.
    /// </summary>
    public void OnRecordsLost(int node, bool wiped)
    {
        var facts = _nodes[node];
        var bit = 1UL << node;
        RememberShared(node);
        foreach (var other in _nodes)
        {
            other.Shared.Remove(new NodeId((ulong)node + 1));
        }

        foreach (var proposal in _slots.SelectMany(s => s.Proposals).Where(p => (p.Voters & bit) != 0))
        {
            proposal.Voters &= ~bit;
            proposal.Lost |= bit;
        }

        foreach (
            var ballot in _preparedBy
                .Keys.Where(b => b.Node.Value == (ulong)node + 1 && !_tenures.ContainsKey(b))
                .ToArray()
        )
        {
            _preparedBy.Remove(ballot);
        }

        facts.Wiped |= wiped && facts.Admitted && HadVote(new NodeId((ulong)node + 1));
        facts.HasLostRecords = !wiped && (facts.HasLostRecords || facts.Admitted);
        facts.Forget();
        if (wiped)
        {
            facts.Snapshot = Slot.Zero;
            facts.HasLogGap = false;
        }
    }

    private void RememberShared(int node)
    {
        for (var slot = new Slot(1); slot.Number <= _slots.Count; slot = slot.Next)
        {
            if (_nodes[node].Held(slot) is null)
            {
                continue;
            }

            for (var other = 0; other < _nodes.Length; other++)
            {
                if (other != node && _nodes[other].Held(slot) is not null)
                {
                    _nodes[node].Shared[new NodeId((ulong)other + 1)] = slot;
                }
            }
        }
    }

    private ulong GetNodeMask(Func<NodeFacts, bool> condition)
    {
        ulong nodes = 0;
        for (var i = 0; i < _nodes.Length; i++)
        {
            nodes |= condition(_nodes[i]) ? 1UL << i : 0;
        }

        return nodes;
    }

    private static string FormatNodes(ulong nodes) =>
        string.Join(' ', Enumerable.Range(0, 64).Where(i => (nodes & (1UL << i)) != 0).Select(i => $"n{i + 1}"));

    private SlotFacts GetSlotFacts(Slot slot)
    {
        var index = (int)slot.Number - 1;
        while (_slots.Count <= index)
        {
            _slots.Add(new SlotFacts());
        }

        return _slots[index];
    }

    private static void Check(bool holds, string invariant, string detail)
    {
        if (!holds)
        {
            throw new ViolationException(invariant, detail);
        }
    }

    // Builds the detail only if the check fails.
    private static void Check(
        bool holds,
        string invariant,
        [InterpolatedStringHandlerArgument(nameof(holds))] Detail detail
    )
    {
        if (!holds)
        {
            throw new ViolationException(invariant, detail.ToString());
        }
    }
}
