using System.Collections.Immutable;

namespace PaxosStore.Consensus;

/// <summary>
/// Keeps a node from voting under an identity whose journal was lost. A node introduces itself with an incarnation,
/// drawn when its journal was made. Each other node records the first incarnation that it hears, and answers with that
/// one.
/// <para>
/// A founder may vote once so many other founders know it that any two groups of that size share a node that kept its
/// journal. Had the founder ever voted under another incarnation, that node would say so.
/// </para>
/// <para>
/// An added node may vote once a majority of the voters of the newest configuration that it knows vouch that it never
/// had a vote. A voter vouches only while it knows no newer configuration and has accepted none. Had the node got a
/// vote later, a quorum of those voters would have accepted the change after this configuration before the node could
/// vote in its earlier life, and any majority includes one of that quorum.
/// </para>
/// <para>
/// A node that kept its identity but lost records (damage) needs the answers of all other voters: they tell what it
/// must learn and promise before it votes. One of them knows of whatever was decided with its lost votes, also of the
/// next configuration. A node that still holds a promise which this one forgot is itself among them.
/// </para>
/// <para>
/// Such a node asks twice, for a leader may still count a vote that was lost. That leader's acceptor got the proposal
/// before the vote was given, so before it answers the first question. If it holds the value or has put it off, its
/// answer covers the slot. If it has refused the value, the leader hears of that before any vote that is given after
/// the first answers; earlier votes are reported in the second answers.
/// </para>
/// <para>
/// Where the node itself led, learners may count a vote that it lost. So with the second question the others promise
/// that no ballot up to then gets a vote any more.
/// </para>
/// </summary>
internal sealed class Admission(
    NodeId self,
    ulong incarnation,
    bool forgetful,
    bool joined,
    ImmutableArray<NodeId> founders,
    ulong nonce,
    TimeSpan listening,
    SafetyRules rules
)
{
    // Election time-outs that a founder which missed changes waits for another founder to remember it. The other one
    // may be cut off for a while.
    private const int TimeoutInElections = 10;

    // Invariant: an entry never changes.
    private readonly SortedDictionary<NodeId, MetRecord> _met = [];

    // The nodes that answered the current question, and the version of the configuration that each vouched for.
    private readonly Dictionary<NodeId, long> _welcomes = [];

    // The nodes that answered the first question.
    private readonly HashSet<NodeId> _answered = [];

    // Another founder has known this node since the cluster was founded, and has promised a ballot, so it has kept its
    // journal.
    private bool _remembered;

    // When this founder began to listen for members that came later, whether it has listened long enough, and when it
    // first heard one.
    private TimeSpan? _listenedSince;
    private bool _listened = listening <= TimeSpan.Zero;
    private TimeSpan? _missedSince;
    private ulong _round;
    private Ballot _void;
    private Slot _last;
    private TimeSpan _helloAt = TimeSpan.MinValue;

    public bool Admitted { get; private set; }

    /// <summary>The journal has been given the record of the admission.</summary>
    public bool Recorded { get; private set; }

    /// <summary>Highest promise that the answers report.</summary>
    public Ballot Promised { get; private set; }

    public ImmutableArray<MetRecord> Met => [.. _met.Values];

    public void Recover(MetRecord record) => _met.TryAdd(record.Node, record);

    public void Admit() => Admitted = Recorded = true;

    /// <summary>
    /// The node takes part only once the record is on disk. A leader counts on the nodes that answer it: if one of them
    /// came back as a stranger, the others might lack the quorum to decide what it needs to be admitted.
    /// </summary>
    public void Record(Effects effects)
    {
        Recorded = true;
        effects.Records.Add(new AdmittedRecord());
        effects.AfterDurable.Add(new Outgoing(self, Role.Acceptor, new AdmissionDurable()));
    }

    /// <summary>Introduces the node until it is admitted.</summary>
    public void Tick(ImmutableArray<NodeId> voters, TimeSpan now, TimeSpan interval, Effects effects)
    {
        _listenedSince ??= now;
        _listened |= now - _listenedSince >= listening;
        if (Admitted || (_helloAt != TimeSpan.MinValue && now - _helloAt < interval))
        {
            return;
        }

        _helloAt = now;
        foreach (var voter in voters)
        {
            if (voter != self)
            {
                effects.Send(voter, Role.Acceptor, new Hello(incarnation, forgetful, Nonce, _void));
            }
        }
    }

    /// <summary>Identifies the current question; the answers repeat it.</summary>
    private ulong Nonce => unchecked(nonce + (_round << 32));

    /// <summary>A node that lost records asks a second time, once all others have answered the first.</summary>
    public void AskAgain(ImmutableArray<Governing> governing)
    {
        var voters = governing.Voters();
        if (
            !forgetful
            || Recorded
            || Enough(_answered, voters, founds: false)
            || !Enough(_welcomes.Keys, voters, founds: false)
        )
        {
            return;
        }

        _answered.UnionWith(_welcomes.Keys);
        _welcomes.Clear();
        _void = rules.VoidsBefore(Promised.Node == self ? new Ballot(Promised.Round + 1, default) : Promised);
        _round++;
        _helloAt = TimeSpan.MinValue;
    }

    /// <summary>Whether the node knows all that it needs to vote.</summary>
    public bool MayAdmit(ImmutableArray<Governing> governing, Slot chosen)
    {
        if (Recorded)
        {
            return false;
        }

        var newest = governing[^1].Configuration;
        if (forgetful)
        {
            var voters = governing.Voters();
            return Enough(_answered, voters, founds: false)
                && Enough(_welcomes.Keys, voters, founds: false)
                && rules.NothingForgotten(chosen, _last);
        }

        if (founders.Contains(self) && Enough(VouchedFor(given => given == 0), founders, founds: !joined))
        {
            return _listened && !MayHaveForgotten && !HasLostItsVotes(governing);
        }

        return !governing.IsVoter(self)
            && Enough(VouchedFor(given => rules.StandsFor(newest.Version, given)), newest.Voters, founds: false);
    }

    /// <summary>
    /// Whether a changed cluster knows this node as a voter although it was no founder, or as the only voter. The node
    /// must then have been admitted before, and does not remember it.
    /// </summary>
    public bool HasLostItsVotes(ImmutableArray<Governing> governing) =>
        !Recorded
        && !forgetful
        && governing[^1].Configuration is { Version: > 0 } newest
        && newest.IsVoter(self)
        && (!founders.Contains(self) || governing.Voters() is [_]);

    /// <summary>Whether this node is a founder and <paramref name="other"/> is not.</summary>
    public bool WasFoundedWithout(NodeId other) => founders.Contains(self) && !founders.Contains(other);

    /// <summary>
    /// Whether this founder may have lost its journal when it hears that a node which is no founder leads, or tries to:
    /// the members have changed, and this node knows of no change. One that founded the cluster alone has lost its
    /// journal, for no node is added without its vote. Others may only be late.
    /// </summary>
    /// <param name="changeAccepted">
    /// Whether a change of the members was accepted here that is not known to be chosen.
    /// </param>
    public bool HasMissedHistory(bool changeAccepted) =>
        !forgetful && (founders is [_] ? !changeAccepted : !Recorded && !_remembered);

    /// <summary>
    /// Notes that the cluster has changed without this founder. Returns true when this proves that the journal was
    /// lost.
    /// </summary>
    public bool NoteMissedHistory(TimeSpan now)
    {
        _missedSince ??= now;
        return founders is [_];
    }

    /// <summary>
    /// True after missed changes for as long as no other founder remembers this node. Founders that have left may have
    /// lost their journals too. No quorum counts those any more, so they and this node could vouch for each other and
    /// form a new cluster.
    /// </summary>
    private bool MayHaveForgotten => _missedSince is not null && !_remembered;

    /// <summary>
    /// Whether this founder has waited so long to be remembered that it must count as one that lost its journal.
    /// </summary>
    public bool HasWaitedInVain(TimeSpan now, TimeSpan electionTimeout) =>
        !Recorded && MayHaveForgotten && now - _missedSince >= TimeoutInElections * electionTimeout;

    private bool Enough(IEnumerable<NodeId> heard, ImmutableArray<NodeId> voters, bool founds) =>
        rules.EnoughVouch(heard.Count(h => voters.Contains(h)), voters.Count(v => v != self), forgetful, founds);

    private IEnumerable<NodeId> VouchedFor(Func<long, bool> counts) =>
        _welcomes.Where(w => counts(w.Value)).Select(w => w.Key);

    /// <summary>Another node introduces itself. The answer leaves once its record is durable.</summary>
    /// <param name="changeAccepted">
    /// Whether a change of the members was accepted here that is not known to be chosen.
    /// </param>
    public void OnHello(
        NodeId from,
        Hello m,
        ImmutableArray<Governing> governing,
        bool changeAccepted,
        Ballot promised,
        Slot last,
        Effects effects
    )
    {
        // A node without a vote may have forgotten whom it met. It may vouch only while the first cluster forms, and
        // only after it has listened for an existing one.
        if (!Admitted && (forgetful || m.Forgetful || !_listened || MayHaveForgotten))
        {
            return;
        }

        var newest = governing[^1].Configuration.Version;
        var isMember = governing.Nodes().Contains(from);
        var isNewcomer = Admitted && isMember && !governing.IsVoter(from) && !rules.MayHaveGotVote(changeAccepted);
        var vouches = rules.MayVouch(isNewcomer, newest == 0 && governing.IsVoter(from), forgetful);
        if (!_met.TryGetValue(from, out var known))
        {
            // A member that lost records asks all others for what it forgot, even nodes that have never met it.
            if (!vouches && !(isMember && m.Forgetful))
            {
                return;
            }

            _met[from] = known = new MetRecord(from, m.Incarnation, vouches ? newest : Welcome.OfNone);
            effects.Records.Add(known);
        }

        effects.AfterDurable.Add(
            new Outgoing(
                from,
                Role.Acceptor,
                new Welcome(known.Incarnation, promised, last, vouches ? newest : known.Configuration, m.Nonce)
            )
        );
    }

    public void OnWelcome(NodeId from, Welcome m, Effects effects)
    {
        if (Admitted || !rules.IsAnswer(Nonce, m.Nonce))
        {
            return;
        }

        if (!rules.IsSame(m.Incarnation, incarnation))
        {
            effects.Stop = StopReason.JournalLost;
            return;
        }

        _welcomes[from] = m.Configuration;
        _remembered |= m.Configuration == 0 && m.Promised > Ballot.None;
        if (m.Promised > Promised)
        {
            Promised = m.Promised;
        }

        _last = Slot.Max(_last, m.Last);
    }
}
