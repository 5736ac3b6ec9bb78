using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Phase 1 of one ballot: gathers promises and, from a quorum of them, finds the values to propose again. These are all
/// values above what this node's own acceptor holds as chosen, even where another acceptor reports a slot as chosen:
/// that acceptor may be gone before this node could fetch the slot from it.
/// </summary>
internal sealed class Preparation(NodeId self, ImmutableArray<Governing> governing, SafetyRules rules)
{
    private readonly HashSet<NodeId> _promised = [];
    private readonly Dictionary<NodeId, SortedDictionary<long, long>> _covered = [];
    private readonly SortedDictionary<long, AcceptedEntry> _votes = [];
    private int _messages;

    // The configurations that govern the suffix: by the values up to Held alone, and together with those that the
    // promises report after it.
    private ImmutableArray<Governing> _fromHeld = governing;
    private ImmutableArray<Governing> _governing = governing;
    private bool _reportsNext;

    /// <summary>
    /// Whether the voters of the whole suffix are known. A node that joined, or that started from the snapshot of such
    /// a node, knows the configurations that it was told of and the slots from which they govern, but not the voters of
    /// the slots before.
    /// </summary>
    public bool KnowsVoters => _governing[0].From <= Held.Next;

    /// <summary>
    /// Whether a quorum of every configuration that governs a slot of the suffix has promised, this node among them.
    /// </summary>
    public bool HasQuorum =>
        KnowsVoters
        && rules.LeadsOnPromises(HasPromised(self))
        && rules
            .ToPrepare(_governing)
            .All(g => rules.IsQuorum(rules.CountVoters(g.Configuration.SetOf(_promised), _messages), g.Configuration));

    /// <summary>
    /// Once there is a quorum: whether this node votes in every configuration that governs a slot of the suffix.
    /// </summary>
    public bool MayLead => rules.MayLead(_governing.VotesEverywhere(self));

    /// <summary>The nodes that promised and may lead in place of this one.</summary>
    public IEnumerable<NodeId> Successors => _promised.Where(voter => _governing.VotesEverywhere(voter)).Order();

    /// <summary>The nodes whose promises count.</summary>
    public ImmutableArray<NodeId> Voters => _governing.Voters();

    /// <summary>The configurations that govern the suffix by the values up to <see cref="Held"/> alone.</summary>
    public ImmutableArray<Governing> GoverningFromHeld => _fromHeld;

    /// <summary>
    /// This node's own acceptor holds all slots ≤ it as chosen. Fixed once that acceptor has promised.
    /// </summary>
    public Slot Held { get; private set; }

    /// <summary>Highest log time that the promises report.</summary>
    public TimeSpan HighestLogTime { get; private set; }

    public bool HasPromised(NodeId voter) => _promised.Contains(voter);

    public void Add(NodeId from, Promise m)
    {
        if (from == self && !HasPromised(self) && m.Chosen >= Held)
        {
            Held = m.Chosen;
            _fromHeld = m.Governing;
        }

        if (!_covered.TryGetValue(from, out var covered))
        {
            _covered[from] = covered = [];
        }

        covered[m.First.Number] = Math.Max(m.Last.Number, covered.GetValueOrDefault(m.First.Number));
        Raise(m.LogTime);
        foreach (var vote in m.Entries)
        {
            if (!_votes.TryGetValue(vote.Slot.Number, out var best) || rules.Supersedes(vote.Ballot, best.Ballot))
            {
                _votes[vote.Slot.Number] = vote;
            }

            _reportsNext |= vote.Value.Next is not null;
            Raise(vote.Value.LogTime);
        }

        FindGoverning();
        if (!rules.PromiseComplete(CoversAllAfter(Held, covered)))
        {
            return;
        }

        _promised.Add(from);
        _messages++;
    }

    /// <summary>
    /// Reported configurations decide who votes further on. A slot that such a configuration would govern is proposed
    /// only once the configuration is chosen, and then a quorum's promises report it. So the result is certain for
    /// every slot that any acceptor has voted in.
    /// </summary>
    private void FindGoverning()
    {
        _governing = _fromHeld;
        if (!_reportsNext)
        {
            return;
        }

        var history = new ConfigurationHistory(_fromHeld);
        foreach (var (slot, vote) in _votes)
        {
            if (slot > Held.Number && vote.Value.Next is { } next)
            {
                history.Add(new Slot(slot), next, rules);
            }
        }

        _governing = history.From(Held.Next);
    }

    private static bool CoversAllAfter(Slot held, SortedDictionary<long, long> covered)
    {
        var reached = held.Number;
        foreach (var (first, last) in covered)
        {
            if (first > reached + 1)
            {
                return false;
            }

            if (last == Slot.End.Number)
            {
                return true;
            }

            reached = Math.Max(reached, last);
        }

        return false;
    }

    /// <summary>
    /// The values to propose again, from the slot after <see cref="Held"/> on: for each slot the reported value of the
    /// highest ballot, or a no-op where the quorum reports no vote and so nothing can have been chosen.
    /// </summary>
    public IEnumerable<Value> Adopted(Ballot ballot, long wallClock)
    {
        if (!rules.AdoptsReportedValues)
        {
            yield break;
        }

        var next = Held.Next;
        foreach (var (slot, vote) in _votes)
        {
            if (slot < next.Number)
            {
                continue;
            }

            for (; next.Number < slot; next = next.Next)
            {
                yield return new Value(ballot.Round, HighestLogTime, wallClock, []);
            }

            yield return vote.Value;
            next = next.Next;
        }
    }

    private void Raise(TimeSpan logTime)
    {
        if (logTime > HighestLogTime)
        {
            HighestLogTime = logTime;
        }
    }
}
