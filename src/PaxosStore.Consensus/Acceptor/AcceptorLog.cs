using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>
/// The acceptor's in-memory log: the votes and chosen values after <see cref="Evicted"/>, and their configurations.
/// </summary>
internal sealed class AcceptorLog
{
    /// <summary>
    /// The ballot that marks a value as chosen. It is higher than any real ballot, so no vote replaces the value.
    /// </summary>
    public static readonly Ballot Decided = new(long.MaxValue, new MemberId(ulong.MaxValue));

    // The bytes that each command takes in memory besides its content: an array header and a ReadOnlyMemory.
    private const int CommandOverhead = 40;

    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly SlotMap<(Ballot Ballot, Value Value)> _votes;

    // The approximate memory of the values through Chosen.
    private long _chosenBytes;

    // The member lists that apply to the slots after Chosen. Only chosen membership changes count, not mere votes.
    private ConfigurationHistory _configurations;

    public AcceptorLog(LogBase start, PaxosOptions options, SafetyRules rules)
    {
        _options = options;
        _rules = rules;
        _votes = rules.CreateSlotMap<(Ballot, Value)>();
        _configurations = new ConfigurationHistory(start.Configurations);
        Rebase(start);
    }

    /// <summary>
    /// Gets the last truncated slot, which a local snapshot covers. Never exceeds <see cref="Chosen"/>.
    /// </summary>
    public Slot Base { get; private set; }

    /// <summary>
    /// Gets the last slot that is not in memory. The values after <see cref="Base"/> and through this slot are only in
    /// the journal. Invariant: <see cref="Base"/> ≤ Evicted ≤ <see cref="Chosen"/>.
    /// </summary>
    public Slot Evicted => _votes.First.Previous;

    /// <summary>Gets the slot through which all values are chosen and stored locally. Never decreases.</summary>
    public Slot Chosen { get; private set; }

    /// <summary>Gets the highest slot that has a vote.</summary>
    public Slot Last => _votes.Last;

    /// <summary>Gets the known configurations that govern the slots after <see cref="Chosen"/>.</summary>
    public ImmutableArray<EffectiveConfiguration> Configurations => _configurations.From(Chosen.Next);

    /// <summary>Gets the slot from which the first of <see cref="Configurations"/> governs.</summary>
    public Slot ActiveFrom => _configurations.OldestFrom;

    /// <summary>Gets the approximate memory of the votes after <see cref="Chosen"/>, which can't be evicted.</summary>
    public long UnchosenBytes { get; private set; }

    public bool TryGet(Slot slot, out Ballot ballot, out Value value)
    {
        var isHeld = _votes.TryGet(slot, out var vote);
        ballot = vote.Ballot;
        value = vote.Value;
        return isHeld;
    }

    /// <summary>Returns the votes after a slot, in ascending order.</summary>
    public IEnumerable<AcceptedEntry> GetVotesAfter(Slot slot) =>
        _votes
            .GetRange(slot.Next, Last)
            .Select(vote => new AcceptedEntry(vote.Slot, vote.Entry.Ballot, vote.Entry.Value));

    public bool IsChosen(Slot slot, Ballot held) => slot <= Chosen || held == Decided;

    public void Hold(Slot slot, Ballot ballot, Value value)
    {
        var replaced = TryGet(slot, out _, out var held) ? SizeOf(held) : 0;
        Count(slot, SizeOf(value) - replaced);
        _votes.Set(slot, (ballot, value));
    }

    /// <summary>Truncates the log through the slot of <paramref name="start"/> and keeps later votes.</summary>
    public void Rebase(LogBase start)
    {
        if (start.Through < Base)
        {
            return;
        }

        Base = start.Through;
        EvictThrough(Base);
        if (Base < Chosen)
        {
            return;
        }

        Chosen = Base;
        _configurations = new ConfigurationHistory(start.Configurations);
    }

    /// <summary>Evicts the oldest values, none after <paramref name="limit"/>, until the log fits its memory.</summary>
    public void Evict(Slot limit)
    {
        while (_chosenBytes + UnchosenBytes > _options.LogMemoryBytes && Evicted < limit)
        {
            _chosenBytes -= TryGet(_votes.First, out _, out var value) ? SizeOf(value) : 0;
            _votes.DropThrough(_votes.First);
        }
    }

    public void EvictThrough(Slot last)
    {
        foreach (var (slot, vote) in _votes.GetRange(_votes.First, last))
        {
            Count(slot, -SizeOf(vote.Value));
        }

        _votes.DropThrough(last);
    }

    /// <summary>Marks all slots through <paramref name="chosen"/> as chosen.</summary>
    public void MoveChosen(Slot chosen)
    {
        for (var slot = Chosen.Next; slot <= chosen; slot = slot.Next)
        {
            if (!TryGet(slot, out _, out var value))
            {
                continue;
            }

            UnchosenBytes -= SizeOf(value);
            _chosenBytes += SizeOf(value);
            if (value.Next is { } next)
            {
                _configurations.Add(slot, next, _rules);
            }
        }

        Chosen = Slot.Max(Chosen, chosen);
        _configurations.RemoveBefore(Chosen.Next);
    }

    /// <summary>Returns as many values of consecutive slots as fit in that size, and at least one.</summary>
    public ImmutableArray<Value> Values(Slot from, Slot last, int maxBytes) => Values(from, last, maxBytes, _ => true);

    /// <summary>
    /// Returns as many consecutive votes of one ballot as fit in one message and the learner's window.
    /// </summary>
    public ImmutableArray<Value> Votes(Slot from, Ballot ballot) =>
        Values(from, from + (_options.LearnerWindow - 1), _options.MessageBytes, held => held == ballot);

    /// <summary>Returns, in order, the messages to replay to the learner at startup.</summary>
    /// <exception cref="InvariantViolationException">A chosen value is missing from the journal.</exception>
    public IEnumerable<Message> After(Slot learned)
    {
        var chosen = _rules.ChosenAtStart(Chosen, Last);
        for (var slot = learned.Next; slot <= chosen; )
        {
            var values = Values(slot, chosen, _options.MessageBytes);
            ThrowUnless(!values.IsEmpty, $"the journal says slots ≤ {chosen} are chosen but holds nothing for {slot}");
            yield return new Entries(slot, values, chosen);
            slot += values.Length;
        }

        foreach (var (slot, ballot, value) in GetVotesAfter(Slot.Max(chosen, learned)))
        {
            yield return new LocallyAccepted(ballot, slot, [value], Chosen);
        }
    }

    /// <summary>Returns the approximate memory of a vote.</summary>
    public static int SizeOf(Value value) =>
        JournalRecord.Overhead + value.Size + (CommandOverhead * value.Commands.Length);

    private void Count(Slot slot, int bytes)
    {
        if (slot <= Chosen)
        {
            _chosenBytes += bytes;
        }
        else
        {
            UnchosenBytes += bytes;
        }
    }

    private ImmutableArray<Value> Values(Slot from, Slot last, int maxBytes, Func<Ballot, bool> counts)
    {
        var values = ImmutableArray.CreateBuilder<Value>();
        var size = 0;
        for (
            var slot = from;
            slot <= last && TryGet(slot, out var ballot, out var value) && counts(ballot);
            slot = slot.Next
        )
        {
            if (values.Count > 0 && size + value.Size > maxBytes)
            {
                break;
            }

            values.Add(value);
            size += value.Size;
        }

        return values.ToImmutable();
    }
}
