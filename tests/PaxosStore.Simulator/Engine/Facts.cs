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

    /// <summary>Nodes that have had this vote on disk.</summary>
    public ulong Voters { get; set; }

    /// <summary>Gets or sets the nodes that have sent a vote, also for a slot that they knew to be chosen.</summary>
    public ulong Answered { get; set; }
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
internal sealed class ObservedMember
{
    private readonly Dictionary<long, (Ballot Ballot, Value Value)> _votes = [];

    public Ballot DurablePromise { get; set; }

    public Ballot HighestAcknowledged { get; set; }

    /// <summary>
    /// Gets or sets whether a fault has taken records from the node, which must never vote again. The other facts then
    /// describe its disk before the fault.
    /// </summary>
    public bool IsLost { get; set; }

    /// <summary>Gets or sets whether that fault was an old image of the journal, from which the node runs.</summary>
    public bool HasOldImage { get; set; }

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

    public void Hold(Slot slot, Ballot ballot, Value value) => _votes[slot.Number] = (ballot, value);

    public void DropVote(Slot slot) => _votes.Remove(slot.Number);

    public (Ballot Ballot, Value Value)? Held(Slot slot) => _votes.TryGetValue(slot.Number, out var vote) ? vote : null;

    /// <summary>Returns whether a restart would find the chosen value of a slot, as a vote or in a snapshot.</summary>
    public bool Holds(Slot slot, SlotFacts facts) =>
        slot <= Base
            ? slot <= Snapshot
            : Held(slot) is { } held
                && (held.Ballot >= facts.ChosenUnder || slot <= DurableChosen)
                && held.Value.Equals(facts.Chosen);
}

/// <summary>
/// Compares log time with true time. Between two slots, log time must not advance faster than the fastest clock,
/// measured from when the first slot is proposed until the second is chosen. Otherwise a lease renewed in the first
/// slot could expire early. The check treats every value as a renewal, except the empty one with which a leader
/// begins: the idle time of its predecessor follows that one.
/// </summary>
internal sealed class ClockCheck(Plan plan)
{
    // Clocks have a finer resolution than true time, which counts whole microseconds.
    private const double Rounding = 1;

    private readonly double _fastestClock = plan
        .Faults.Where(f => f.Kind == FaultKind.Drift)
        .Select(f => f.Rate)
        .Concat(plan.ClockRates ?? [1])
        .Max();

    private double _bound = double.MaxValue;
    private Ballot _highest;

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

        var ballot = delivered.Value.Ballot;
        if (!(ballot > _highest && delivered.Value.Commands.IsEmpty))
        {
            _bound = Math.Min(_bound, micros - (_fastestClock * proposedAt));
        }

        _highest = ballot > _highest ? ballot : _highest;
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
