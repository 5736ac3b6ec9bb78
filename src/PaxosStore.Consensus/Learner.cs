using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>
/// Finds out which values are chosen and delivers them to the state machine in order. The leader's watermark covers
/// votes of its own ballot, which came through the acceptor beside the learner. The learner fetches whatever is missing
/// from another node.
/// </summary>
public sealed class Learner
{
    private readonly NodeId _self;
    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly long _memberSince;
    private readonly Effects _effects = new();
    private readonly SnapshotFetch _snapshot;

    // The configurations by all delivered values. _governing are those that govern the slots after _delivered.
    private ConfigurationHistory _configurations;
    private ImmutableArray<Governing> _governing;

    // Votes of this node's acceptor in slots not yet delivered. Invariant: only slots in (_delivered, _delivered +
    // LearnerWindow].
    private readonly Dictionary<long, (Ballot Ballot, Value Value)> _votes = [];
    private readonly ImmutableArray<(Slot, Value)>.Builder _missing = ImmutableArray.CreateBuilder<(Slot, Value)>();

    // Invariant: never decreases; _delivered ≤ _known unless nothing was claimed yet.
    private Slot _delivered;
    private Slot _known;
    private (Ballot Ballot, Slot Chosen) _claim;
    private NodeId? _leader;

    // The last votes that the learner was told of: that of this node's acceptor and that of the leader's.
    private (Ballot Ballot, Slot Slot) _ownVote;
    private (Ballot Ballot, Slot Slot) _leadersVote;

    private TimeSpan _behindSince;
    private TimeSpan _fetchUntil;
    private bool _fetching;
    private int _nextPeer;
    private bool _rereading;

    // The newest configuration leaves this node out. The node stays until a quorum of that configuration needs it no
    // longer.
    private bool _leaving;
    private readonly HashSet<NodeId> _dismissedBy = [];
    private TimeSpan _askedToLeave;
    private TimeSpan _askedAround;

    /// <summary>Creates a learner that delivers the slots after <paramref name="start"/>.</summary>
    /// <param name="self">This node.</param>
    /// <param name="start">The base that the state machine starts from.</param>
    /// <param name="options">Timing and bounds.</param>
    /// <param name="memberSince">
    /// Version of the configuration that the node was told when it joined. The node is a member there, so an older
    /// configuration without it (from an older snapshot, or from a peer that is behind) does not mean that it was
    /// removed.
    /// </param>
    public Learner(NodeId self, LogBase start, PaxosOptions options, long memberSince = 0)
        : this(self, start, options, memberSince, SafetyRules.Paxos) { }

    internal Learner(NodeId self, LogBase start, PaxosOptions options, long memberSince, SafetyRules rules)
    {
        _self = self;
        _options = options;
        _memberSince = memberSince;
        _rules = rules;
        _snapshot = new SnapshotFetch(options);
        _configurations = new ConfigurationHistory(start.Configurations);
        _delivered = start.Through;
        LogTime = start.LogTime;
        Regovern();
    }

    /// <summary>
    /// The configurations that govern the slots after <see cref="Delivered"/>, as far as the log up to it decides them.
    /// </summary>
    public ImmutableArray<Governing> Governing => _governing;

    /// <summary>Highest log time delivered.</summary>
    public TimeSpan LogTime { get; private set; }

    /// <summary>Replaces the log up to <see cref="Delivered"/>, together with the state there.</summary>
    public LogBase Base => new(_delivered, LogTime, _governing);

    /// <summary>Highest slot delivered.</summary>
    public Slot Delivered => _delivered;

    /// <summary>Highest slot known to be chosen together with all slots before it.</summary>
    public Slot Known => Slot.Max(_known, _delivered);

    /// <summary>Handles one input and returns all its effects.</summary>
    /// <exception cref="InvariantViolationException">The node must stop.</exception>
    public Effects Step(NodeId from, Message message, TimeSpan now)
    {
        Begin();
        switch (message)
        {
            case LocallyAccepted m:
                var before = _delivered;
                Remember(m);
                Claim(m.Ballot, m.Chosen);
                if (_rereading && _delivered > before && _known > _delivered)
                {
                    Reread();
                }

                break;
            case Accepted m when from == _self:
                _ownVote = (m.Ballot, m.First);
                break;
            case Accepted m when from == m.Ballot.Node:
                _leadersVote = (m.Ballot, m.First);
                break;
            case ChosenUpTo m:
                _leader = m.Ballot.Node;
                Claim(m.Ballot, m.Chosen);
                break;
            case Entries m:
                OnEntries(from, m, now);
                break;
            case Truncated m when m.Chosen > _delivered:
                _known = Slot.Max(_known, m.Chosen);
                if (m.Base > _delivered)
                {
                    _snapshot.Begin(from, _delivered, now, _effects);
                }

                break;
            case SnapshotGone m:
                _snapshot.OnGone(from, m.Slot);
                break;
            case NotMember m when _leaving && m.Version >= _configurations.Newest.Version:
                OnDismissed(from);
                break;
        }

        CountVotes();
        End(now);
        return _effects;
    }

    /// <summary>Time passes: the learner fetches what stays missing.</summary>
    public Effects Tick(TimeSpan now)
    {
        Begin();
        if (_snapshot.Tick(now, _effects))
        {
            _nextPeer++;
        }

        if (_leaving)
        {
            AskToLeave(now);
        }

        if (now - _askedAround >= _options.ElectionTimeout * 4)
        {
            AskAround(now);
        }

        if (_fetching && now >= _fetchUntil)
        {
            // The learner does not ask a peer that did not help twice in a row.
            _fetching = false;
            _nextPeer++;
            _rereading = true;
            Reread();
        }

        End(now);
        return _effects;
    }

    /// <summary>
    /// Whether a piece of a snapshot is the awaited one. The driver then stores it and calls <see cref="Stored"/>.
    /// </summary>
    public bool Awaits(NodeId from, SnapshotPiece piece) =>
        piece.Base.Through > _delivered && _snapshot.Awaits(from, piece);

    /// <summary>The driver has begun to store the awaited piece.</summary>
    public void Storing() => _snapshot.Storing();

    /// <summary>
    /// The awaited piece is stored. The learner asks for the next one as soon as <see cref="Tick"/> finds it due.
    /// </summary>
    public Effects Stored(SnapshotPiece piece, TimeSpan now)
    {
        Begin();
        _snapshot.Stored(piece, now, _effects);
        End(now);
        return _effects;
    }

    /// <summary>
    /// A whole snapshot on this node's disk replaces the log up to its base. The state machine already holds its state.
    /// </summary>
    public Effects Install(LogBase snapshot, TimeSpan now)
    {
        Begin();
        _snapshot.Installed();
        if (snapshot.Through > _delivered)
        {
            _delivered = snapshot.Through;
            if (snapshot.LogTime > LogTime)
            {
                LogTime = snapshot.LogTime;
            }

            foreach (var slot in _votes.Keys.Where(s => s <= _delivered.Number).ToArray())
            {
                _votes.Remove(slot);
            }

            _configurations = new ConfigurationHistory(snapshot.Configurations);
            _fetching = false;
            Regovern();
            _effects.Send(_self, Role.Acceptor, new Installed(snapshot));
            DeliverVotes(_claim.Ballot, _claim.Chosen);
        }

        End(now);
        return _effects;
    }

    /// <summary>The snapshot being fetched is of no use: the learner looks again for what is missing.</summary>
    public void Abandon() => _snapshot.End();

    private void Regovern()
    {
        _governing = _configurations.From(_delivered.Next);
        _effects.Send(_self, Role.Proposer, new Configured(_governing));
        var leaving = _configurations.Newest.Version >= _memberSince && !_governing.Nodes().Contains(_self);
        if (leaving)
        {
            _dismissedBy.Clear();
        }

        if (leaving && _rules.MayLeave(dismissedByQuorum: false))
        {
            _effects.Stop = StopReason.Removed;
        }

        _leaving = leaving;
    }

    /// <summary>
    /// A removed node leaves only once a quorum of the remaining voters has recorded as chosen what was chosen while
    /// the node had a vote. Until then they need its promises: a cluster of two that becomes one would stand still for
    /// ever.
    /// </summary>
    private void AskToLeave(TimeSpan now)
    {
        if (now - _askedToLeave < _options.HeartbeatInterval * 2)
        {
            return;
        }

        _askedToLeave = now;
        _effects.SendTo(_configurations.Newest.Voters, Role.Acceptor, new Fetch(_delivered.Next));
    }

    /// <summary>Nothing new has come for long: perhaps no node sends to this one any more.</summary>
    private void AskAround(TimeSpan now)
    {
        _askedAround = now;
        if (_fetching || _snapshot.IsUnderWay)
        {
            return;
        }

        _nextPeer++;
        AskNextPeer();
    }

    private void OnDismissed(NodeId from)
    {
        _dismissedBy.Add(from);
        var newest = _configurations.Newest;
        if (_rules.MayLeave(newest.SetOf(_dismissedBy).Count >= newest.QuorumSize))
        {
            _effects.Stop = StopReason.Removed;
        }
    }

    private void Begin()
    {
        _effects.Clear();
        _missing.Clear();
    }

    private void End(TimeSpan now)
    {
        if (_effects.Deliver.Count > 0)
        {
            _behindSince = _askedAround = now;
            _effects.Send(_self, Role.Acceptor, new Learned(_delivered, _missing.ToImmutable()));
        }

        if (_known <= _delivered)
        {
            _behindSince = now;
            _rereading = false;
            return;
        }

        var maxWait = _known - _delivered > _options.LearnerWindow ? TimeSpan.Zero : _options.HeartbeatInterval / 2;
        if (!_fetching && !_snapshot.IsUnderWay && now - _behindSince >= maxWait)
        {
            Fetch(now);
        }

        ThrowUnless(_votes.Count <= _options.LearnerWindow, "a learner holds more slots than its window");
    }

    private void Remember(LocallyAccepted m)
    {
        var slot = m.First;
        foreach (var value in m.Values)
        {
            var ahead = slot - _delivered;
            if (
                ahead > 0
                && ahead <= _options.LearnerWindow
                && (!_votes.TryGetValue(slot.Number, out var held) || m.Ballot >= held.Ballot)
            )
            {
                _votes[slot.Number] = (m.Ballot, value);
            }

            slot = slot.Next;
        }
    }

    /// <summary>
    /// The leader had nothing else in flight when it asked for the two votes, so all slots before this one are chosen.
    /// </summary>
    private void CountVotes()
    {
        var (ballot, slot) = _ownVote;
        if (slot != _delivered.Next || !_rules.AreQuorum(_ownVote, _leadersVote))
        {
            return;
        }

        var configuration = _configurations.At(slot);
        if (configuration.QuorumSize <= 2 && configuration.IsVoter(_self) && configuration.IsVoter(ballot.Node))
        {
            Claim(ballot, slot);
        }
    }

    private void Claim(Ballot ballot, Slot chosen)
    {
        _known = Slot.Max(_known, chosen);
        if (chosen > _delivered && (ballot > _claim.Ballot || (ballot == _claim.Ballot && chosen > _claim.Chosen)))
        {
            _claim = (ballot, chosen);
        }

        DeliverVotes(ballot, chosen);
        DeliverVotes(_claim.Ballot, _claim.Chosen);
    }

    private void DeliverVotes(Ballot claim, Slot chosen)
    {
        while (
            _delivered < chosen
            && _votes.TryGetValue(_delivered.Number + 1, out var vote)
            && _rules.LocalVoteIsChosen(vote.Ballot, claim)
        )
        {
            Deliver(_delivered.Next, vote.Value);
        }
    }

    private void OnEntries(NodeId from, Entries m, TimeSpan now)
    {
        _known = Slot.Max(_known, m.Chosen);
        var before = _delivered;
        var slot = m.First;
        foreach (var value in m.Values)
        {
            if (_rules.IsNext(slot, _delivered))
            {
                _missing.Add((slot, value));
                Deliver(slot, value);
            }

            slot = slot.Next;
        }

        DeliverVotes(_claim.Ballot, _claim.Chosen);
        // Without progress the running fetch times out, so that the learner does not ask peers that lack the slot too
        // in a tight loop.
        if (_delivered == before)
        {
            return;
        }

        _fetching = false;

        // Ask the peer that helped again, even if it took so long that the learner asked another one meanwhile.
        _nextPeer = Math.Max(0, Peers().IndexOf(from));
        if (_known > _delivered)
        {
            Fetch(now);
        }
    }

    private void Deliver(Slot slot, Value value)
    {
        _delivered = Slot.Max(_delivered, slot);
        _votes.Remove(slot.Number);
        if (value.LogTime > LogTime)
        {
            LogTime = value.LogTime;
        }

        var isNext = value.Next is { } next && _configurations.Add(slot, next, _rules);
        _effects.Deliver.Add(new ChosenValue(slot, value, isNext ? value.Next : null));
        if (_configurations.ForgetBefore(_delivered.Next) || isNext)
        {
            Regovern();
        }
    }

    /// <summary>
    /// This node's acceptor may hold the missing votes: they lay outside the learner's window when they were given.
    /// </summary>
    private void Reread() => _effects.Send(_self, Role.Acceptor, new Fetch(_delivered.Next));

    private void Fetch(TimeSpan now)
    {
        _fetching = true;
        _fetchUntil = now + _options.HeartbeatInterval * 2;
        AskNextPeer();
    }

    private void AskNextPeer()
    {
        var peers = Peers();
        var peer = peers[_nextPeer % peers.Length];
        if (peer == _self && peers.Length > 1)
        {
            peer = peers[++_nextPeer % peers.Length];
        }

        _effects.Send(peer, Role.Acceptor, new Fetch(_delivered.Next));
    }

    /// <summary>
    /// The members and the leader. The leader has what is missing, while all members that this node knows may have left
    /// since.
    /// </summary>
    private ImmutableArray<NodeId> Peers()
    {
        var peers = _governing.Nodes();
        return _leader is { } leader && !peers.Contains(leader) ? peers.Add(leader) : peers;
    }
}
