using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>
/// What an acceptor holds of the log: votes and chosen values after a base, and the configurations that govern them.
/// </summary>
internal sealed class AcceptorLog
{
    /// <summary>
    /// Ballot of a value known to be chosen. It is above every other ballot, since none can change the value any more.
    /// </summary>
    public static readonly Ballot Decided = new(long.MaxValue, new NodeId(ulong.MaxValue));

    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly SlotLog _votes = new();

    // The configurations that govern the slots after Chosen, as the chosen values define them.
    private ConfigurationHistory _configurations;

    public AcceptorLog(LogBase start, PaxosOptions options, SafetyRules rules)
    {
        _options = options;
        _rules = rules;
        _configurations = new ConfigurationHistory(start.Configurations);
        Rebase(start);
    }

    /// <summary>
    /// A snapshot on this node's disk replaces the slots up to it. Invariant: ≤ <see cref="Chosen"/>.
    /// </summary>
    public Slot Base { get; private set; }

    /// <summary>All slots ≤ it are chosen and held here. Invariant: never decreases.</summary>
    public Slot Chosen { get; private set; }

    /// <summary>Highest slot voted in.</summary>
    public Slot Last => _votes.Last;

    /// <summary>Highest log time of any value held here, ever. Invariant: never decreases.</summary>
    public TimeSpan LogTime { get; private set; }

    /// <summary>
    /// The configurations that govern the slots after <see cref="Chosen"/>, as far as the log up to it decides them.
    /// </summary>
    public ImmutableArray<Governing> Configurations => _configurations.From(Chosen.Next);

    /// <summary>The newest configuration known to be chosen.</summary>
    public Configuration Newest => _configurations.Newest;

    /// <summary>Whether a change of the members was accepted here that is not known to be chosen.</summary>
    public bool HasUndecidedChange => _votes.HasChangeAfter(Chosen);

    public bool TryGet(Slot slot, out Ballot ballot, out Value value) => _votes.TryGet(slot, out ballot, out value);

    public bool IsChosen(Slot slot, Ballot held) => slot <= Chosen || held == Decided;

    public void Hold(Slot slot, Ballot ballot, Value value)
    {
        _votes.Set(slot, ballot, value);
        if (value.LogTime > LogTime)
        {
            LogTime = value.LogTime;
        }
    }

    /// <summary>Replaces the log up to the slot of <paramref name="start"/>; later votes stay.</summary>
    public void Rebase(LogBase start)
    {
        if (start.Through < Base)
        {
            return;
        }

        Base = start.Through;
        _votes.DropThrough(Base);
        if (start.LogTime > LogTime)
        {
            LogTime = start.LogTime;
        }

        if (Base < Chosen)
        {
            return;
        }

        Chosen = Base;
        _configurations = new ConfigurationHistory(start.Configurations);
    }

    /// <summary>Notes that all slots ≤ <paramref name="chosen"/> are chosen.</summary>
    public void MoveChosen(Slot chosen)
    {
        for (var slot = Chosen.Next; slot <= chosen; slot = slot.Next)
        {
            if (TryGet(slot, out _, out var value) && value.Next is { } next)
            {
                _configurations.Add(slot, next, _rules);
            }
        }

        Chosen = Slot.Max(Chosen, chosen);
        _configurations.ForgetBefore(Chosen.Next);
    }

    /// <summary>The values of consecutive slots, as many as fit a message.</summary>
    public ImmutableArray<Value> Values(Slot from, Slot last) => Values(from, last, _ => true);

    /// <summary>
    /// The votes of one ballot in consecutive slots, as many as fit a message and a learner's window.
    /// </summary>
    public ImmutableArray<Value> Votes(Slot from, Ballot ballot) =>
        Values(from, from + (_options.LearnerWindow - 1), held => held == ballot);

    /// <summary>
    /// The messages that the node's learner gets after a start, in order. If all snapshots of this node are damaged,
    /// the log begins after the learner's state: the learner then hears how far the log reaches, and fetches.
    /// </summary>
    /// <exception cref="InvariantViolationException">The journal lacks what it says is chosen.</exception>
    public IEnumerable<Message> After(Slot learned)
    {
        if (learned < Base)
        {
            yield return new Entries(learned.Next, [], Chosen);
            yield break;
        }

        var chosen = _rules.ChosenAtStart(Chosen, Last);
        for (var slot = learned.Next; slot <= chosen; )
        {
            var values = Values(slot, chosen);
            ThrowUnless(!values.IsEmpty, $"the journal says slots ≤ {chosen} are chosen but holds nothing for {slot}");
            yield return new Entries(slot, values, chosen);
            slot += values.Length;
        }

        for (var slot = Slot.Max(chosen, learned).Next; slot <= Last; slot = slot.Next)
        {
            if (TryGet(slot, out var ballot, out var value))
            {
                yield return new LocallyAccepted(ballot, slot, [value], Chosen);
            }
        }
    }

    private ImmutableArray<Value> Values(Slot from, Slot last, Func<Ballot, bool> counts)
    {
        var values = ImmutableArray.CreateBuilder<Value>();
        var size = 0;
        for (
            var slot = from;
            slot <= last && TryGet(slot, out var ballot, out var value) && counts(ballot);
            slot = slot.Next
        )
        {
            if (values.Count > 0 && size + value.Size > _options.MessageBytes)
            {
                break;
            }

            values.Add(value);
            size += value.Size;
        }

        return values.ToImmutable();
    }
}
