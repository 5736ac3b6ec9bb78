using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Runs phase 1 for one ballot: collects promises and determines the values to propose again. It covers the suffix,
/// that is, all slots after the local chosen watermark. This includes slots that another acceptor reports as chosen,
/// because that acceptor may fail before this member can fetch them.
/// </summary>
internal sealed class Preparation(
    MemberId self,
    ImmutableArray<EffectiveConfiguration> configurations,
    SafetyRules rules
)
{
    private readonly HashSet<MemberId> _promised = [];
    private readonly HashSet<MemberId> _confirmed = [];
    private readonly HashSet<MemberId> _heard = [];
    private readonly Dictionary<MemberId, TimeSpan> _askedAt = [];
    private readonly Dictionary<MemberId, SortedDictionary<long, long>> _covered = [];
    private readonly SortedDictionary<long, AcceptedEntry> _votes = [];
    private int _messages;

    // The configurations of the slots that phase 1 covers. _initialConfigurations has those that this member knew;
    // _activeConfigurations adds the membership changes in the reported votes, which may have been chosen.
    private ImmutableArray<EffectiveConfiguration> _initialConfigurations = configurations;
    private ImmutableArray<EffectiveConfiguration> _activeConfigurations = configurations;
    private bool _hasReportedChange;

    /// <summary>
    /// Whether the voters of the whole suffix are known. A member that joined, or that started from such a member's
    /// snapshot, does not know the voters of slots before the configurations that it received on joining.
    /// </summary>
    public bool KnowsVoters => _activeConfigurations[0].From <= ChosenThrough.Next;

    /// <summary>
    /// Whether this member and a quorum of every configuration that governs the suffix have promised.
    /// </summary>
    public bool HasQuorum =>
        KnowsVoters
        && HasPromised(self)
        && rules
            .ToPrepare(_activeConfigurations)
            .All(g => rules.IsQuorum(rules.CountVoters(g.Configuration.SetOf(_promised), _messages), g.Configuration));

    /// <summary>
    /// Whether this member votes in every configuration that governs the suffix. Valid once there is a quorum.
    /// </summary>
    public bool MayLead => rules.MayLead(_activeConfigurations.IsVoterInAll(self));

    /// <summary>The members that promised and may lead in place of this one.</summary>
    public IEnumerable<MemberId> Successors =>
        _promised.Where(voter => _activeConfigurations.IsVoterInAll(voter)).Order();

    /// <summary>The members whose promises count.</summary>
    public ImmutableArray<MemberId> Voters => _activeConfigurations.Voters();

    /// <summary>
    /// Gets the configurations that govern the suffix, ignoring changes after <see cref="ChosenThrough"/>.
    /// </summary>
    public ImmutableArray<EffectiveConfiguration> InitialConfigurations => _initialConfigurations;

    /// <summary>Gets the local acceptor's chosen watermark at the time of its promise.</summary>
    public Slot ChosenThrough { get; private set; }

    public bool HasPromised(MemberId voter) => _promised.Contains(voter);

    /// <summary>Gets the members that were asked and have not completed their promise.</summary>
    public IEnumerable<MemberId> Pending => _askedAt.Keys.Where(voter => !HasPromised(voter));

    /// <summary>Returns when a member was last asked for its promise, or null if it never was.</summary>
    public TimeSpan? GetAskedAt(MemberId voter) => _askedAt.TryGetValue(voter, out var time) ? time : null;

    /// <summary>Records a request for a promise, and returns the slot after which its reports are missing.</summary>
    public Slot Ask(MemberId voter, TimeSpan now)
    {
        _askedAt[voter] = now;
        return _covered.TryGetValue(voter, out var covered) ? GetCoveredThrough(covered) : ChosenThrough;
    }

    /// <summary>Records an answer to a heartbeat. Returns true each time that a quorum has answered anew.</summary>
    public bool CompletesDurableQuorum(MemberId from) => CompletesQuorum(_confirmed, from);

    /// <summary>Records an answer that needs no disk. Returns true each time that a quorum has answered anew.</summary>
    public bool CompletesLiveQuorum(MemberId from) => CompletesQuorum(_heard, from);

    private bool CompletesQuorum(HashSet<MemberId> answered, MemberId from)
    {
        answered.Add(from);
        if (!_activeConfigurations.All(g => rules.IsQuorum(g.Configuration.SetOf(answered).Count, g.Configuration)))
        {
            return false;
        }

        answered.Clear();
        return true;
    }

    public void Add(MemberId from, Promise m)
    {
        if (from == self && !HasPromised(self) && m.Chosen >= ChosenThrough)
        {
            ChosenThrough = m.Chosen;
            _initialConfigurations = m.ActiveConfigurations;
        }

        if (!_covered.TryGetValue(from, out var covered))
        {
            _covered[from] = covered = [];
        }

        covered[m.First.Number] = Math.Max(m.Last.Number, covered.GetValueOrDefault(m.First.Number));
        foreach (var vote in m.Entries)
        {
            if (!_votes.TryGetValue(vote.Slot.Number, out var best) || rules.Supersedes(vote.Ballot, best.Ballot))
            {
                _votes[vote.Slot.Number] = vote;
            }

            _hasReportedChange |= vote.Value.Next is not null;
        }

        FindActiveConfigurations();
        if (!rules.PromiseComplete(GetCoveredThrough(covered) == Slot.End))
        {
            return;
        }

        _promised.Add(from);
        _messages++;
    }

    /// <summary>
    /// Updates the active configurations from the reported votes. A slot is proposed only after its configuration is
    /// chosen, and a quorum's promises report every chosen value. The result is therefore correct for every slot that
    /// has a vote.
    /// </summary>
    private void FindActiveConfigurations()
    {
        _activeConfigurations = _initialConfigurations;
        if (!_hasReportedChange)
        {
            return;
        }

        var history = new ConfigurationHistory(_initialConfigurations);
        foreach (var (slot, vote) in _votes)
        {
            if (slot > ChosenThrough.Number && vote.Value.Next is { } next)
            {
                history.Add(new Slot(slot), next, rules);
            }
        }

        _activeConfigurations = history.From(ChosenThrough.Next);
    }

    /// <summary>Returns the slot through which the parts of a promise cover the suffix without a gap.</summary>
    private Slot GetCoveredThrough(SortedDictionary<long, long> covered)
    {
        var reached = ChosenThrough.Number;
        foreach (var (first, last) in covered)
        {
            if (first - 1 <= reached)
            {
                reached = Math.Max(reached, last);
            }
        }

        return new Slot(reached);
    }

    /// <summary>
    /// Returns the values to propose again after <see cref="ChosenThrough"/>. Each slot gets the reported value with
    /// the highest ballot, or a no-op if the quorum reported no vote, in which case nothing can have been chosen.
    /// </summary>
    public IEnumerable<Value> Adopted(long wallClock)
    {
        if (!rules.AdoptsReportedValues)
        {
            yield break;
        }

        var next = ChosenThrough.Next;
        foreach (var (slot, vote) in _votes)
        {
            if (slot < next.Number)
            {
                continue;
            }

            for (; next.Number < slot; next = next.Next)
            {
                yield return new Value(Ballot.None, TimeSpan.Zero, wallClock, []);
            }

            yield return vote.Value;
            next = next.Next;
        }
    }
}
