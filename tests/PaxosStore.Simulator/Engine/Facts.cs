using System.Runtime.CompilerServices;
using System.Text;
using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>A proposal for one slot under one ballot, and the nodes that have it on disk.</summary>
internal sealed class Proposal(Ballot ballot, Value value, long proposedAt)
{
    public Ballot Ballot { get; } = ballot;

    public Value Value { get; } = value;

    /// <summary>When this value was first proposed for the slot, under any ballot.</summary>
    public long ProposedAt { get; } = proposedAt;

    /// <summary>Nodes with this vote on disk.</summary>
    public ulong Voters { get; set; }

    /// <summary>
    /// Nodes that had this vote on disk and lost it. The ballot's leader may still count them, and learners still count
    /// the leader's own vote.
    /// </summary>
    public ulong Lost { get; set; }
}

/// <summary>The checker's record of one slot.</summary>
internal sealed class SlotFacts
{
    private readonly List<Proposal> _proposals = new(2);

    public IReadOnlyList<Proposal> Proposals => _proposals;

    public Value? Chosen { get; set; }

    public Ballot ChosenUnder { get; set; }

    /// <summary>Gets or sets the log time with which the first node applied the slot.</summary>
    public TimeSpan LogTime { get; set; }

    /// <summary>Gets or sets the log hash with which the first node applied the slot.</summary>
    public LogHash Hash { get; set; }

    /// <summary>Hash chain of the first node that applied the slot.</summary>
    public ulong? Chain { get; set; }

    /// <summary>Gets or sets the digest of the whole state after the slot.</summary>
    public ulong State { get; set; }

    public Proposal? Find(Ballot ballot)
    {
        foreach (var proposal in _proposals)
        {
            if (proposal.Ballot == ballot)
            {
                return proposal;
            }
        }

        return null;
    }

    public void Propose(Ballot ballot, Value value, long now) =>
        _proposals.Add(new Proposal(ballot, value, Math.Min(now, FirstProposedAt(value))));

    public long FirstProposedAt(Value value)
    {
        foreach (var proposal in _proposals)
        {
            if (proposal.Value.Equals(value))
            {
                return proposal.ProposedAt;
            }
        }

        return long.MaxValue;
    }
}

/// <summary>
/// The checker's record of one node: its disk, and the highest ballots that it has promised or accepted in messages.
/// </summary>
internal sealed class NodeFacts
{
    private readonly List<(Ballot Ballot, Value? Value)> _votes = [];

    public Ballot DurablePromise { get; set; }

    /// <summary>Gets or sets the highest promise that was ever on this node's disks.</summary>
    public Ballot Promised { get; set; }

    /// <summary>Gets or sets the highest of the node's own ballots that it has promised or accepted.</summary>
    public Ballot AcknowledgedOwn { get; set; }

    /// <summary>Gets the highest ballot that this node has promised or accepted, for each other proposer.</summary>
    public Dictionary<NodeId, Ballot> AcknowledgedOthers { get; } = [];

    public Ballot HighestAcknowledged
    {
        get
        {
            var highest = AcknowledgedOwn;
            foreach (var ballot in AcknowledgedOthers.Values)
            {
                if (ballot > highest)
                {
                    highest = ballot;
                }
            }

            return highest;
        }
    }

    /// <summary>Gets or sets whether the node's journal records its admission as a voter.</summary>
    public bool Admitted { get; set; }

    /// <summary>
    /// Gets or sets whether the node lost the journal with which it was admitted, and so must never vote again.
    /// </summary>
    public bool Wiped { get; set; }

    /// <summary>Gets or sets whether the node has lost journal records since it was admitted.</summary>
    public bool HasLostRecords { get; set; }

    /// <summary>Gets or sets whether the node's journal withdraws its admission, with or without a real loss.</summary>
    public bool IsInDoubt { get; set; }

    /// <summary>Gets or sets whether the node lost its first admission record, and so started as a new one.</summary>
    public bool HasLostAdmission { get; set; }

    /// <summary>
    /// Gets or sets whether the node has told its peers of a repair that its journal does not record yet. They make it
    /// repeat the repair, even if a crash leaves its journal readable.
    /// </summary>
    public bool HasUnrecordedRepair { get; set; }

    /// <summary>Gets or sets the slot that the journal must record as chosen before the next admission.</summary>
    public Slot MustKnowChosen { get; set; }

    /// <summary>
    /// For each other node, the highest slot in which both had voted when this node lost its journal. This node must
    /// learn that slot before voting again.
    /// </summary>
    public Dictionary<NodeId, Slot> Shared { get; } = [];

    /// <summary>Gets or sets the slot after which the node's durable log begins.</summary>
    public Slot Base { get; set; }

    /// <summary>Gets or sets the slot up to which the node's disk records all slots as chosen.</summary>
    public Slot DurableChosen { get; set; }

    /// <summary>The highest slot that the acceptor has evicted from memory since its journal began.</summary>
    public Slot Evicted { get; set; }

    /// <summary>Gets the smallest lag, in chosen slots, that the node reported to the leader of each ballot.</summary>
    public Dictionary<Ballot, long> MinLag { get; } = [];

    /// <summary>Gets or sets the slot of the node's newest intact snapshot.</summary>
    public Slot Snapshot { get; set; }

    /// <summary>Gets or sets whether snapshot damage has left a gap between the snapshot and the log.</summary>
    public bool HasLogGap { get; set; }

    /// <summary>Gets all peer incarnations that the node has ever recorded on disk.</summary>
    public HashSet<(NodeId Node, ulong Incarnation)> Met { get; } = [];

    public void Hold(Slot slot, Ballot ballot, Value value)
    {
        var index = (int)slot.Number - 1;
        while (_votes.Count <= index)
        {
            _votes.Add(default);
        }

        _votes[index] = (ballot, value);
    }

    public void DropVote(Slot slot)
    {
        if (slot.Number <= _votes.Count)
        {
            _votes[(int)slot.Number - 1] = default;
        }
    }

    public (Ballot Ballot, Value Value)? Held(Slot slot) =>
        slot.Number <= _votes.Count && _votes[(int)slot.Number - 1] is { Value: { } value } vote
            ? (vote.Ballot, value)
            : null;

    /// <summary>Returns whether a restart would find the chosen value of a slot, as a vote or in a snapshot.</summary>
    public bool Holds(Slot slot, SlotFacts facts) =>
        slot <= Base
            ? slot <= Snapshot
            : Held(slot) is { } held
                && (held.Ballot >= facts.ChosenUnder || slot <= DurableChosen)
                && held.Value.Equals(facts.Chosen);

    /// <summary>Records that the node's journal is lost or was set aside.</summary>
    public void Forget()
    {
        _votes.Clear();
        DurablePromise = Ballot.None;
        AcknowledgedOwn = Ballot.None;
        Admitted = false;
        IsInDoubt = false;
        MustKnowChosen = Slot.Zero;
        Base = Slot.Zero;
        DurableChosen = Slot.Zero;
        Evicted = Slot.Zero;
    }
}

/// <summary>
/// Compares log time with true time. Between two slots, log time must not advance faster than the fastest clock,
/// measured from when the first slot is proposed until the second is chosen. Otherwise a lease renewed in the first
/// slot could expire early. The check treats every value as a renewal.
/// </summary>
internal sealed class ClockCheck(Plan plan)
{
    // Clocks have a finer resolution than true time, which counts whole microseconds.
    private const double Rounding = 1;

    private readonly double _fastestClock = plan
        .Faults.Where(f => f.Kind == FaultKind.Drift)
        .Select(f => f.Arg / 1000.0)
        .Concat(plan.Extras.Rates)
        .Max();

    private double _bound = double.MaxValue;

    public void Applied(ChosenValue delivered, long proposedAt, long now)
    {
        var logTime = delivered.LogTime;
        var micros = logTime.Ticks / 10.0;
        if (micros > (_fastestClock * now) + Rounding)
        {
            throw new ViolationException("log time runs ahead", $"{logTime} at {delivered.Slot}, true time {now} us");
        }

        if (micros - (_fastestClock * now) > _bound + Rounding)
        {
            var early = micros - (_fastestClock * now) - _bound;
            throw new ViolationException(
                "log time jumps",
                $"{logTime} at {delivered.Slot}: a lease renewed before would expire {early:F0} us early"
            );
        }

        _bound = Math.Min(_bound, micros - (_fastestClock * proposedAt));
    }
}

/// <summary>Builds the message of a check only if the check fails.</summary>
[InterpolatedStringHandler]
internal readonly ref struct Detail
{
    private readonly StringBuilder? _text;

    public Detail(int literalLength, int formattedCount, bool holds, out bool wanted)
    {
        wanted = !holds;
        _text = wanted ? new StringBuilder(literalLength + (formattedCount * 8)) : null;
    }

    public void AppendLiteral(string text) => _text!.Append(text);

    public void AppendFormatted<T>(T value) => _text!.Append(value);

    public override string ToString() => _text?.ToString() ?? "";
}
