using System.Numerics;
using Dafny;
using PaxosStore.Consensus;
using PaxosStore.Simulator;
using Rules = Model.__default;
using Step = Model.Step;

namespace PaxosStore.Proof.Tests;

/// <summary>
/// Turns what the members of one cluster say and apply into steps of Model.dfy, whose compiled rules judge them. No
/// message announces the steps <c>Lead</c> and <c>Count</c>, so it infers them from the first one that relies on them.
/// </summary>
internal sealed class Bridge : IRunObserver
{
    /// <summary>The name of the check that fails if the rules do not allow a step.</summary>
    public const string Check = "rule of the proof";

    private readonly Dictionary<Value, Model._IValue> _values = [];
    private readonly Dictionary<MemberId, Ballot> _lastLed = [];
    private readonly Dictionary<(MemberId Requester, long Number), int> _reads = [];
    private readonly Dictionary<object, int> _calls = [];

    // For each slot, the ballot in which it was counted first.
    private readonly List<BigInteger> _countedIn = [];
    private Model._IState? _state;

    // The slot before the model's slot 0. A restored cluster starts behind its backup.
    private Slot _origin;

    /// <summary>Gets the steps that the rules have allowed.</summary>
    public List<Model._IStep> Steps { get; } = [];

    private Model._IState State => _state ?? throw new ViolationException(Check, "a member acts before any promise");

    public void OnSent(MemberId sender, Role role, IReadOnlyList<Outgoing> messages)
    {
        if (role == Role.Proposer)
        {
            BeginLeadership(sender, [.. messages.Select(outgoing => outgoing.Message).OfType<Accept>()]);
        }

        foreach (var (to, _, message) in messages)
        {
            if (role == Role.Proposer)
            {
                OnProposerSent(sender, to, message);
            }
            else if (role == Role.Acceptor)
            {
                OnAcceptorSent(sender, message);
            }
        }
    }

    public void OnApplied(ChosenValue chosen)
    {
        // No leader has announced this slot, so the learner has counted the votes of the value's first proposer.
        if (ToModel(chosen.Slot) >= State.dtor_log.Count)
        {
            CountThrough(chosen.Value.Ballot, chosen.Slot);
        }

        var slot = ToModel(chosen.Slot);
        Take(Step.create_Apply(_countedIn[(int)slot], slot, ToModel(chosen.Value)));
    }

    // A call before the first promise precedes every barrier, as read 0 does.
    public void OnReadCalled(object call) => _calls[call] = _state is null ? 0 : BeginRead();

    public void OnReadAnswered(object call, Slot applied) =>
        Take(Step.create_Answer(_calls[call], ToModel(applied.Next)));

    private static BigInteger ToModel(Ballot ballot) => ((BigInteger)ballot.Round << 64) + ballot.Member.Value;

    private static Model._IConfiguration ToModel(Configuration configuration) =>
        Model.Configuration.create(
            configuration.Version,
            Set<BigInteger>.FromCollection(configuration.Voters.Select(voter => (BigInteger)voter.Value))
        );

    /// <summary>A new leader sends all that it has adopted in its first step.</summary>
    private void BeginLeadership(MemberId sender, Accept[] accepts)
    {
        if (accepts is not [var first, ..] || _lastLed.GetValueOrDefault(sender) == first.Ballot)
        {
            return;
        }

        var adopted = accepts
            .SelectMany(accept => accept.Values.Select((value, i) => (Slot: accept.First + i, Value: value)))
            .DistinctBy(proposal => proposal.Slot)
            .OrderBy(proposal => proposal.Slot)
            .TakeWhile(proposal => proposal.Value.Ballot != first.Ballot)
            .Select(proposal => ToModel(proposal.Value));
        _lastLed[sender] = first.Ballot;
        var values = Sequence<Model._IValue>.FromArray([.. adopted]);
        Take(Step.create_Lead(ToModel(first.Ballot), ToModel(first.Chosen.Next), values));
    }

    private void OnProposerSent(MemberId sender, MemberId to, Message message)
    {
        switch (message)
        {
            case Accept m:
                CountThrough(m.Ballot, m.Chosen);
                foreach (var (i, value) in m.Values.Index())
                {
                    Take(Step.create_Accept(ToModel(m.Ballot), ToModel(m.First + i), ToModel(value)));
                }

                break;
            case ChosenUpTo m:
                CountThrough(m.Ballot, m.Chosen);
                break;
            case Confirm { IsForElection: false } m:
                CountThrough(m.Ballot, m.Chosen);
                break;
            case ReadBarrier m:
                Take(Step.create_ReadBarrier(ToModel(_lastLed[sender]), _reads[(to, m.Number)], ToModel(m.Slot.Next)));
                break;
        }
    }

    private void OnAcceptorSent(MemberId sender, Message message)
    {
        switch (message)
        {
            case Promise m:
                BeginCluster(m);
                Take(Step.create_Promise(ToModel(m.Ballot), ToModel(sender, m)));
                break;
            case Accepted m:
                for (var i = 0; i < m.Count; i++)
                {
                    var vote = Model.Vote.create(sender.Value, ToModel(m.Ballot), ToModel(m.First + i));
                    Take(Step.create_Accepted(vote));
                }

                break;
            case Confirmed { IsForElection: false } m:
                Confirm(sender, m.Ballot);
                break;
            case ReadBarrierRequest m:
                BeginRead(sender, m.Number);
                Confirm(sender, m.Promised);
                break;
            case ReadRequested m:
                BeginRead(m.Requester, m.Number);
                Confirm(sender, m.Promised);
                break;
        }
    }

    /// <summary>The first promise of a cluster names its first slot and voters.</summary>
    private void BeginCluster(Promise promise)
    {
        if (_state is null)
        {
            var first = promise.ActiveConfigurations[0].Configuration;
            _origin = promise.Chosen;
            _state = Rules.Initial(Model.Cluster.create(ToModel(first), first.Alpha));
        }
    }

    /// <summary>The request for a barrier arrives with the first message that names it.</summary>
    private void BeginRead(MemberId requester, long number)
    {
        if (!_reads.ContainsKey((requester, number)))
        {
            _reads[(requester, number)] = BeginRead();
        }
    }

    private int BeginRead()
    {
        var number = State.dtor_arrivals.Count;
        Take(Step.create_BeginRead());
        return number;
    }

    private void Confirm(MemberId sender, Ballot promised) =>
        Take(Step.create_Confirm(Model.Confirmation.create(sender.Value, ToModel(promised))));

    private void CountThrough(Ballot ballot, Slot chosen)
    {
        var key = ToModel(ballot);
        while (Leader() is not { } leader || leader.dtor_chosen <= ToModel(chosen))
        {
            Take(Step.create_Count(key));
            if (_countedIn.Count < State.dtor_log.Count)
            {
                _countedIn.Add(key);
            }
        }

        Model._ILeadership? Leader() =>
            State.dtor_leaders.Contains(key)
                ? Map<BigInteger, Model._ILeadership>.Select(State.dtor_leaders, key)
                : null;
    }

    private void Take(Model._IStep step)
    {
        if (!Rules.Allows(State, step))
        {
            throw new ViolationException(Check, $"Model.dfy does not allow step {Steps.Count}, {step}");
        }

        _state = Rules.After(State, step);
        Steps.Add(step);
    }

    private BigInteger ToModel(Slot slot) => slot - _origin - 1;

    private Model._IValue ToModel(Value value)
    {
        if (!_values.TryGetValue(value, out var known))
        {
            _values[value] = known = value.Next is { } next
                ? Model.Value.create_Change(_values.Count, ToModel(next))
                : Model.Value.create_Commands(_values.Count);
        }

        return known;
    }

    private Model._IPart ToModel(MemberId sender, Promise promise)
    {
        var entries = promise.Entries.Select(entry => new Pair<BigInteger, Model._IEntry>(
            ToModel(entry.Slot),
            entry.Ballot == AcceptorLog.Decided
                ? Model.Entry.create_Decided(ToModel(entry.Value))
                : Model.Entry.create_Voted(ToModel(entry.Ballot), ToModel(entry.Value))
        ));
        var isLast = promise.Last == Slot.End;
        return Model.Part.create(
            sender.Value,
            ToModel(promise.First),
            isLast ? 0 : ToModel(promise.Last.Next),
            isLast,
            Map<BigInteger, Model._IEntry>.FromCollection(entries)
        );
    }
}
