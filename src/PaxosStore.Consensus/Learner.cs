using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>
/// The Paxos learner. It delivers chosen values to the state machine in order. A vote of the local acceptor is chosen
/// once the watermark of that ballot's leader covers it. The learner fetches missing values from peers.
/// </summary>
public sealed class Learner
{
    private readonly NodeId _self;
    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly long _memberSince;
    private readonly Effects _effects = new();
    private readonly SnapshotFetch _snapshot;

    // _configurations includes all delivered changes. _governing holds those that govern the slots after _delivered.
    private ConfigurationHistory _configurations;
    private ImmutableArray<Governing> _governing;

    // Votes of this node's acceptor in slots not yet delivered. Invariant: only slots in (_delivered, _delivered +
    // LearnerWindow].
    private readonly Dictionary<long, (Ballot Ballot, Value Value)> _votes = [];
    private readonly ImmutableArray<(Slot, Value)>.Builder _missing = ImmutableArray.CreateBuilder<(Slot, Value)>();

    // Invariant: never decreases; _delivered ≤ _known once a watermark has been received.
    private Slot _delivered;
    private Slot _known;
    private (Ballot Ballot, Slot Chosen) _watermark;
    private NodeId? _leader;

    // The latest votes received from the local acceptor and from the leader's acceptor.
    private (Ballot Ballot, Slot Slot) _ownVote;
    private (Ballot Ballot, Slot Slot) _leadersVote;

    private TimeSpan _behindSince;
    private TimeSpan _fetchUntil;
    private bool _fetching;
    private int _nextPeer;
    private bool _rereading;

    // Whether this node has been removed. It keeps running until a quorum of the new configuration releases it.
    private bool _leaving;
    private readonly HashSet<NodeId> _releasedBy = [];
    private TimeSpan _askedToLeave;
    private TimeSpan _polledAt;

    /// <summary>Creates a learner that delivers the slots after <paramref name="start"/>.</summary>
    /// <param name="self">This node.</param>
    /// <param name="start">The base that the state machine starts from.</param>
    /// <param name="options">The timeouts and limits.</param>
    /// <param name="memberSince">
    /// The configuration version at which this node joined. An older configuration without the node, from an old
    /// snapshot or a lagging peer, does not mean that the node was removed.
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
        RefreshConfigurations();
    }

    /// <summary>Gets the known configurations that govern the slots after <see cref="Delivered"/>.</summary>
    public ImmutableArray<Governing> Governing => _governing;

    /// <summary>Highest log time delivered.</summary>
    public TimeSpan LogTime { get; private set; }

    /// <summary>Gets the log base for a snapshot taken at <see cref="Delivered"/>.</summary>
    public LogBase Base => new(_delivered, LogTime, _governing);

    /// <summary>Highest slot delivered.</summary>
    public Slot Delivered => _delivered;

    /// <summary>Gets the highest known chosen watermark.</summary>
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
                StoreVotes(m);
                OnWatermark(m.Ballot, m.Chosen);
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
                OnWatermark(m.Ballot, m.Chosen);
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
                OnReleased(from);
                break;
        }

        CountVotes();
        End(now);
        return _effects;
    }

    /// <summary>Advances the timers and fetches values that are still missing.</summary>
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

        if (now - _polledAt >= _options.ElectionTimeout * 4)
        {
            PollPeer(now);
        }

        if (_fetching && now >= _fetchUntil)
        {
            // The fetch timed out, so try another peer.
            _fetching = false;
            _nextPeer++;
            _rereading = true;
            Reread();
        }

        End(now);
        return _effects;
    }

    /// <summary>
    /// Returns whether this is the expected snapshot piece. If so, the caller stores it and calls <see cref="Stored"/>.
    /// </summary>
    public bool Expects(NodeId from, SnapshotPiece piece) =>
        piece.Base.Through > _delivered && _snapshot.Expects(from, piece);

    /// <summary>Records that the caller has started to store the expected piece.</summary>
    public void Storing() => _snapshot.Storing();

    /// <summary>Records that the expected piece is stored. The learner requests the next one after a pause.</summary>
    public Effects Stored(SnapshotPiece piece, TimeSpan now)
    {
        Begin();
        _snapshot.Stored(piece, now, _effects);
        End(now);
        return _effects;
    }

    /// <summary>Advances the learner to a complete local snapshot that the state machine has already loaded.</summary>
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
            RefreshConfigurations();
            _effects.Send(_self, Role.Acceptor, new Installed(snapshot));
            DeliverVotes(_watermark.Ballot, _watermark.Chosen);
        }

        End(now);
        return _effects;
    }

    /// <summary>Cancels the snapshot transfer. The learner then fetches the missing slots again.</summary>
    public void Abandon() => _snapshot.End();

    private void RefreshConfigurations()
    {
        _governing = _configurations.From(_delivered.Next);
        _effects.Send(_self, Role.Proposer, new Configured(_governing));
        var leaving = _configurations.Newest.Version >= _memberSince && !_governing.Nodes().Contains(_self);
        if (leaving)
        {
            _releasedBy.Clear();
        }

        if (leaving && _rules.MayLeave(dismissedByQuorum: false))
        {
            _effects.Stop = StopReason.Removed;
        }

        _leaving = leaving;
    }

    /// <summary>
    /// Asks the remaining voters to release this removed node. Until a quorum of them has recorded as chosen every slot
    /// that this node could vote in, they need its promises. If it left earlier, a cluster that shrinks from two nodes
    /// to one could stall forever.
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

    /// <summary>Polls a peer after a long idle period, in case the cluster has stopped sending to this node.</summary>
    private void PollPeer(TimeSpan now)
    {
        _polledAt = now;
        if (_fetching || _snapshot.IsInProgress)
        {
            return;
        }

        _nextPeer++;
        AskNextPeer();
    }

    private void OnReleased(NodeId from)
    {
        _releasedBy.Add(from);
        var newest = _configurations.Newest;
        if (_rules.MayLeave(newest.SetOf(_releasedBy).Count >= newest.QuorumSize))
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
            _behindSince = _polledAt = now;
            _effects.Send(_self, Role.Acceptor, new Learned(_delivered, _missing.ToImmutable()));
        }

        if (_known <= _delivered)
        {
            _behindSince = now;
            _rereading = false;
            return;
        }

        var maxWait = _known - _delivered > _options.LearnerWindow ? TimeSpan.Zero : _options.HeartbeatInterval / 2;
        if (!_fetching && !_snapshot.IsInProgress && now - _behindSince >= maxWait)
        {
            Fetch(now);
        }

        ThrowUnless(_votes.Count <= _options.LearnerWindow, "a learner holds more slots than its window");
    }

    private void StoreVotes(LocallyAccepted m)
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
    /// Delivers the next slot if the local vote and the leader's vote form a quorum. The leader requests these votes
    /// only when nothing else is in flight, so all earlier slots are chosen.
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
            OnWatermark(ballot, slot);
        }
    }

    private void OnWatermark(Ballot ballot, Slot chosen)
    {
        _known = Slot.Max(_known, chosen);
        if (
            chosen > _delivered
            && (ballot > _watermark.Ballot || (ballot == _watermark.Ballot && chosen > _watermark.Chosen))
        )
        {
            _watermark = (ballot, chosen);
        }

        DeliverVotes(ballot, chosen);
        DeliverVotes(_watermark.Ballot, _watermark.Chosen);
    }

    private void DeliverVotes(Ballot leaderBallot, Slot chosen)
    {
        while (
            _delivered < chosen
            && _votes.TryGetValue(_delivered.Number + 1, out var vote)
            && _rules.LocalVoteIsChosen(vote.Ballot, leaderBallot)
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

        DeliverVotes(_watermark.Ballot, _watermark.Chosen);
        // Without progress, let the fetch time out. Retrying immediately would spin if the peers lack the slot too.
        if (_delivered == before)
        {
            return;
        }

        _fetching = false;

        // Continue with the peer that replied, even if its request had already timed out.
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
        if (_configurations.RemoveBefore(_delivered.Next) || isNext)
        {
            RefreshConfigurations();
        }
    }

    /// <summary>Asks the local acceptor for votes that were outside the learner's window when they were cast.</summary>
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
    /// Returns the known members and the leader. The leader is included because all known members may have been
    /// removed.
    /// </summary>
    private ImmutableArray<NodeId> Peers()
    {
        var peers = _governing.Nodes();
        return _leader is { } leader && !peers.Contains(leader) ? peers.Add(leader) : peers;
    }
}
