using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>
/// The Paxos acceptor. It stores promises, votes and chosen values, and sends a promise or a vote only after its
/// journal record is durable.
/// </summary>
public sealed partial class Acceptor
{
    private readonly NodeId _self;
    private readonly long? _joinedAt;
    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly Effects _effects = new();
    private readonly AcceptorLog _log;
    private readonly Admission _admission;

    // Invariant: never decreases. No vote has a higher ballot, except AcceptorLog.Decided.
    private Ballot _promisedBallot;

    private Slot _chosenRecorded;

    // The highest slot that the local proposer proposed while the disk was behind.
    private Slot _highestProposedSlot;

    private Ballot _leaderRelayed;
    private TimeSpan _leaderRelayedAt = TimeSpan.MinValue;

    /// <summary>
    /// Creates an empty acceptor. Replay its journal with <see cref="Recover(IReadOnlyList{JournalRecord})"/> before
    /// the first step.
    /// </summary>
    /// <param name="self">This node.</param>
    /// <param name="start">The log base to use if the journal contains none.</param>
    /// <param name="options">The timeouts and limits.</param>
    /// <param name="incarnation">A random number generated when the journal was created.</param>
    /// <param name="hasLostRecords">
    /// Whether the journal has lost records. If so, the node votes only after all other voters have reported their
    /// state.
    /// </param>
    /// <param name="joinedAt">
    /// The configuration version at which this node joined, or null for a founder. A node that joined is never admitted
    /// just because it knows no other voter.
    /// </param>
    /// <param name="nonce">
    /// A random number generated at each start, used to ignore replies meant for an earlier run.
    /// </param>
    public Acceptor(
        NodeId self,
        LogBase start,
        PaxosOptions options,
        ulong incarnation,
        bool hasLostRecords = false,
        long? joinedAt = null,
        ulong nonce = 0
    )
        : this(self, start, options, incarnation, hasLostRecords, joinedAt, nonce, SafetyRules.Paxos) { }

    internal Acceptor(
        NodeId self,
        LogBase start,
        PaxosOptions options,
        ulong incarnation,
        bool hasLostRecords,
        long? joinedAt,
        ulong nonce,
        SafetyRules rules
    )
    {
        _self = self;
        _joinedAt = joinedAt;
        _options = options;
        _rules = rules;
        _admission = new Admission(
            self,
            incarnation,
            hasLostRecords,
            joinedAt is not null,
            start.Founders,
            nonce,
            options.BootstrapListenTime,
            rules
        );
        _log = new AcceptorLog(start, options, rules);
    }

    /// <summary>Gets the highest promised ballot. The acceptor rejects lower ballots.</summary>
    public Ballot Promised => _promisedBallot;

    /// <summary>Gets the slot through which all values are chosen and stored locally.</summary>
    public Slot Chosen => _log.Chosen;

    /// <summary>Gets the highest slot that has a vote.</summary>
    public Slot Last => _log.Last;

    /// <summary>Gets the last truncated slot.</summary>
    public Slot Base => _log.Base;

    /// <summary>Gets the last slot whose value is no longer in memory. It is at least <see cref="Base"/>.</summary>
    public Slot Evicted => _log.Evicted;

    /// <summary>Whether the node may vote; see <see cref="Hello"/>.</summary>
    public bool IsAdmitted => _admission.IsAdmitted;

    /// <summary>Gets what the journal may have lost since the node was last admitted.</summary>
    public JournalLoss Loss => _admission.Loss;

    /// <summary>Gets the members that have run: this node knows their incarnation or their journal's position.</summary>
    public ImmutableArray<NodeId> KnownPeers => [.. _admission.Peers.Select(peer => peer.Node).Union(Positions.Peers)];

    /// <summary>Whether a founder that is not in <see cref="KnownPeers"/> counts as new.</summary>
    public bool VouchesForFounders => _admission.VouchesForFounders;

    /// <summary>Gets the positions of this journal and of the peers' journals.</summary>
    internal JournalPositions Positions => _admission.Positions;

    private bool MayVote => _rules.MayVote(IsAdmitted) || _admission.VotesInDoubt;

    /// <summary>Whether the admission record is in the journal or queued for it.</summary>
    internal bool IsAdmissionRecorded => _admission.IsRecorded;

    /// <summary>Gets the known configurations that govern the slots after <see cref="Chosen"/>.</summary>
    public ImmutableArray<EffectiveConfiguration> Configurations => _log.Configurations;

    /// <summary>
    /// Returns, in order, the messages to replay to a learner that starts with the state at <paramref name="learned"/>.
    /// </summary>
    /// <exception cref="InvariantViolationException">A chosen value is missing from the journal.</exception>
    public IEnumerable<Message> GetRecoveredLog(Slot learned) => _log.After(learned);

    /// <summary>Frees the memory of old values, which the journal must hold as chosen.</summary>
    /// <param name="durableChosen">The highest chosen watermark that is durable in the journal.</param>
    internal void Evict(Slot durableChosen) => _log.Evict(_rules.MayEvictThrough(durableChosen, _log.Chosen));

    /// <summary>Frees the memory of all values through a slot that the recovered journal marks as chosen.</summary>
    internal void EvictThrough(Slot slot) => _log.EvictThrough(slot);

    /// <summary>Handles one input and returns all its effects.</summary>
    /// <exception cref="InvariantViolationException">The node must stop.</exception>
    public Effects Step(NodeId from, Message message, TimeSpan now)
    {
        _effects.Clear();
        switch (message)
        {
            case var m when ShowsMissedHistory(from, m):
                if (_admission.NoteMissedHistory(now))
                {
                    _effects.Stop = StopReason.JournalLost;
                }

                break;
            case Prepare m:
                if (MayVote)
                {
                    OnPrepare(from, m);
                }

                break;
            case Accept m:
                if (MayVote)
                {
                    OnAccept(from, m, now);
                }

                break;
            case Confirm { Number: 0 } m:
                OnConfirmElection(from, m.Ballot);
                break;
            case Confirm m:
                OnConfirm(from, m, now);
                break;
            case Ping m:
                OnPing(from, m);
                break;
            case Fetch m when from == _self:
                ResendVotes(m.From);
                break;
            case Fetch m:
                OnFetch(from, m);
                break;
            case Learned m:
                OnLearned(m);
                break;
            case Truncate m:
                OnTruncate(m.Base);
                break;
            case Installed m:
                OnInstalled(m.Base);
                break;
            case Hello m:
                OnHello(from, m);
                break;
            case AdmissionDurable when from == _self:
                _admission.Admit();
                break;
            case Welcome m:
                _admission.OnWelcome(from, m, Configurations, _effects);
                AdmitIfReady();
                break;
            case JournalReport m:
                Positions.OnReport(from, m, _effects);
                break;
            case JournalReceipt m when IsAdmitted && _rules.HasGoneBack(Positions.OnReceipt(from, m)):
                _admission.Revoke(JournalLoss.Certain, _effects);
                _effects.Send(_self, Role.Proposer, new AdmissionRevoked());
                break;
        }

        return _effects;
    }

    /// <summary>
    /// Returns whether a message, even from an unknown node, shows that this founder missed a membership change and may
    /// therefore have lost its journal.
    /// </summary>
    public bool ShowsMissedHistory(NodeId from, Message message) =>
        message is Probe or Prepare or Accept or Confirm
        && _admission.WasFoundedWithout(from)
        && _log.LatestConfiguration.Version == 0
        && _admission.HasMissedHistory(_log.HasUndecidedChange);

    /// <summary>
    /// Handles a message from another cluster, and returns whether this node must stop. A founder without data or a
    /// vote may be a member of that cluster that lost its directory, so it never votes from now on. A sole
    /// founder needs no peer to start voting, so it stays in that doubt until its first membership change. Once it
    /// votes, it yields only to messages for voters: a mistaken "member add" elsewhere must not stop a store.
    /// </summary>
    /// <param name="message">The message.</param>
    /// <param name="wasFoundedEmpty">False after a restore or a recovery, when the old cluster may still run.</param>
    public bool YieldsToOtherCluster(Message message, bool wasFoundedEmpty)
    {
        var isForVoter = message is Probe or Prepare or JournalReport;
        var isForMember = isForVoter || message is Accept or Confirm or Fetch;
        var isSoleFounder = wasFoundedEmpty && _log.LatestConfiguration is { Version: 0, Members.Length: 1 };
        return (isForMember && Chosen == Slot.Zero && _admission.TryYield()) || (isForVoter && isSoleFounder);
    }

    /// <summary>
    /// Returns whether to drop a message because the disk is behind and the reply would have to wait for a journal
    /// write. The sender retries. Also records the highest slot that the local proposer proposed: other nodes may vote
    /// in those slots, so they must be reported to a node that has lost its votes.
    /// </summary>
    internal bool ShouldDropWhileDiskIsBehind(NodeId from, Message message)
    {
        if (from == _self && message is Accept own)
        {
            _highestProposedSlot = Slot.Max(_highestProposedSlot, own.First + (own.Values.Length - 1));
        }

        return message switch
        {
            Prepare or Accept or Hello => true,
            JournalReport or Confirm { Number: 0 } or Ping { ReplyTo: Role.Proposer } => true,
            Fetch m => from != _self && m.From > _log.Base && HasLeft(from, m.From, Configurations),
            _ => false,
        };
    }

    /// <summary>Advances the timers. A node that is not admitted yet requests admission.</summary>
    public Effects Tick(TimeSpan now)
    {
        _effects.Clear();
        Positions.Tick(_effects);
        if (IsAdmitted)
        {
            var voters = Configurations.Voters();
            if (_promisedBallot > Ballot.None && voters.Contains(_self))
            {
                Positions.Report(voters, now, _options.HeartbeatInterval / 2, _effects);
            }

            return _effects;
        }

        _admission.Tick(Configurations, now, _options.HeartbeatInterval, _effects);
        if (_admission.HasRecognitionTimedOut(now, _options.ElectionTimeout))
        {
            _effects.Stop = StopReason.JournalLost;
        }
        else
        {
            AdmitIfReady();
        }

        return _effects;
    }

    /// <summary>Withdraws the admission of a node whose journal ends with an unreadable write.</summary>
    internal Effects DoubtLastWrite()
    {
        // A node sends no promise or vote before its admission record is durable, so without one it has lost none.
        _effects.Clear();
        if (IsAdmitted && _rules.DoubtsUnreadableTail)
        {
            _admission.Revoke(JournalLoss.Possible, _effects);
        }

        return _effects;
    }

    private void OnHello(NodeId from, Hello m)
    {
        if (IsAdmitted || Loss != JournalLoss.None)
        {
            Promise(m.Void);
        }

        // A repair needs this node's reply, and only known members get one. There may be no leader to learn the newer
        // configuration from until the repair ends, so the node polls the sender.
        if (m.HasLostRecords && !Configurations.Nodes().Contains(from))
        {
            _effects.Send(from, Role.Acceptor, new Fetch(_log.Chosen.Next, Count: 0));
        }

        var last = Slot.Max(_log.Last, _highestProposedSlot);
        _admission.OnHello(from, m, Configurations, _log.HasUndecidedChange, _promisedBallot, last, _effects);
    }

    private void AdmitIfReady()
    {
        _admission.StartSecondRoundIfReady(Configurations);
        if (!_admission.MayAdmit(Configurations, _log.Chosen))
        {
            if (_admission.HasLostItsVotes(Configurations))
            {
                _effects.Stop = StopReason.JournalLost;
            }
            else if (_admission.TryVoteInDoubt(Configurations))
            {
                Promise(_admission.Promised);
            }

            return;
        }

        if (_rules.RecordsChosenBeforeAdmission)
        {
            RecordChosen();
        }

        Promise(_admission.Promised);
        _admission.Record(_effects);
    }

    private void Promise(Ballot ballot)
    {
        if (ballot <= _promisedBallot)
        {
            return;
        }

        // Update memory immediately, so that lower ballots are rejected while the record is being written.
        _promisedBallot = ballot;
        if (_rules.PromiseIsRecorded)
        {
            _effects.Records.Add(new PromiseRecord(ballot));
        }
    }

    /// <summary>Truncates the part of the log that a local snapshot covers.</summary>
    private void OnTruncate(LogBase newBase)
    {
        if (newBase.Through <= _log.Base || !_rules.MayTruncate(newBase.Through, _log.Chosen))
        {
            return;
        }

        _log.Rebase(newBase);
        RecordBase(newBase);
    }

    /// <summary>Moves the log base to a snapshot that is ahead of the local log.</summary>
    private void OnInstalled(LogBase installed)
    {
        if (installed.Through <= _log.Chosen)
        {
            return;
        }

        _log.Rebase(installed);
        RecordBase(installed);
    }

    private void RecordBase(LogBase newBase)
    {
        // Write the admission record both before and after the base. A crash or a split write may separate the three
        // records, and one copy must survive when the records before the base are deleted.
        _chosenRecorded = _log.Chosen;
        _admission.RecordState(_effects);
        _effects.Records.Add(new BaseRecord(newBase, _promisedBallot, _log.Chosen, _admission.Peers, _joinedAt));
        _admission.RecordState(_effects);
        Positions.RecordAll(Configurations.Nodes(), _effects);
    }

    private void OnPrepare(NodeId from, Prepare m)
    {
        // Reject a proposer that is too far behind to be sent all missing votes. Send the watermark so that it
        // catches up, because its node may not know a leader to ask.
        var tooFarBehind = _log.Chosen - m.Held > _options.LearnerWindow || !_rules.ReportsAll(m.Held, _log.Evicted);
        if (tooFarBehind || !_rules.MayPromise(m.Ballot, _promisedBallot))
        {
            _effects.Send(from, Role.Proposer, new PrepareRejected(m.Ballot, _promisedBallot));
            if (tooFarBehind)
            {
                OnFetch(from, new Fetch(m.Held.Next, Count: 0));
            }

            return;
        }

        // A node whose journal went back in time learns of it before this election can count its promise.
        foreach (var peer in from == _self ? Configurations.Voters() : [from])
        {
            Positions.SendReceipt(peer, _effects);
        }

        Promise(m.Ballot);
        RelayElection(from, m.Ballot);
        var outbox = _rules.PromiseWaitsForDisk ? _effects.AfterDurable : _effects.ImmediateMessages;
        var governing = Configurations;
        var held = m.Held == Slot.End ? _log.Chosen : m.Held;
        var first = held.Next;
        var part = ImmutableArray.CreateBuilder<AcceptedEntry>();
        var size = 0;
        var sent = 0L;

        // The local promise crosses no link, and no heartbeat extends the election's deadline until it is complete.
        var window = from == _self ? long.MaxValue : _options.PipelineBytes;
        for (var slot = first; slot <= _log.Last; slot = slot.Next)
        {
            if (!_log.TryGet(slot, out var ballot, out var value) || !_rules.PromiseReports(slot, held))
            {
                continue;
            }

            if (part.Count > 0 && size + value.Size > _options.MessageBytes)
            {
                SendPart(slot + -1);
                sent += size;
                if (sent >= window)
                {
                    // The proposer asks for the rest once these parts have arrived.
                    return;
                }

                part.Clear();
                first = slot;
                size = 0;
            }

            part.Add(new AcceptedEntry(slot, slot <= _log.Chosen ? AcceptorLog.Decided : ballot, value));
            size += value.Size;
        }

        SendPart(Slot.End);

        void SendPart(Slot last)
        {
            var entries = part.ToImmutable();
            var promise = new Promise(m.Ballot, _log.Chosen, first, last, entries, governing, _admission.Doubt);
            outbox.Add(new Outgoing(from, Role.Proposer, promise));
        }
    }

    private void OnAccept(NodeId from, Accept m, TimeSpan now)
    {
        if (!_rules.MayAccept(m.Ballot, _promisedBallot))
        {
            _effects.Send(from, Role.Proposer, new AcceptRejected(m.Ballot, _promisedBallot));
            return;
        }

        // Ignore a delayed message from a superseded ballot that contradicts a chosen value. Not replying is always
        // safe.
        if (ContradictsChosen(m))
        {
            return;
        }

        var before = _promisedBallot;
        _promisedBallot = _rules.PromiseAfterAccept(m.Ballot, _promisedBallot);
        var slot = m.First;
        foreach (var value in m.Values)
        {
            Vote(slot, m.Ballot, value);
            slot = slot.Next;
        }

        // A vote record implies the promise. If all slots were already chosen, there is no new vote, so the promise
        // needs its own record.
        if (_promisedBallot > before && _effects.Records.Count == 0 && _rules.VoteIsRecorded)
        {
            _effects.Records.Add(new PromiseRecord(_promisedBallot));
        }

        if (_effects.Records.Count > 0)
        {
            RecordChosen();
            Positions.Record(_effects);
        }

        var outbox = _rules.VoteWaitsForDisk ? _effects.AfterDurable : _effects.ImmediateMessages;
        var accepted = new Accepted(m.Ballot, m.First, m.Values.Length, _admission.Doubt);
        outbox.Add(new Outgoing(from, Role.Proposer, accepted));
        if (m.NotifyLearners && accepted.Loss == JournalLoss.None)
        {
            SendVoteToLearners(from, accepted, outbox);
        }

        _effects.Send(_self, Role.Learner, new LocallyAccepted(m.Ballot, m.First, m.Values, m.Chosen));
        RelayLeader(m.Ballot, now);
    }

    /// <summary>
    /// Sends a vote to the learners that count it. Each needs the leader's vote and its own node's vote.
    /// </summary>
    private void SendVoteToLearners(NodeId leader, Accepted accepted, List<Outgoing> outbox)
    {
        if (leader != _self)
        {
            outbox.Add(new Outgoing(_self, Role.Learner, accepted));
        }
        else
        {
            outbox.AddRange(
                Configurations.Voters().Where(v => v != _self).Select(v => new Outgoing(v, Role.Learner, accepted))
            );
        }
    }

    private bool ContradictsChosen(Accept m)
    {
        var slot = m.First;
        foreach (var value in m.Values)
        {
            if (
                _log.TryGet(slot, out var held, out var heldValue)
                && _log.IsChosen(slot, held)
                && !heldValue.Equals(value)
            )
            {
                return true;
            }

            slot = slot.Next;
        }

        return false;
    }

    private void Vote(Slot slot, Ballot ballot, Value value)
    {
        // The slot is chosen, and truncated or evicted. A leader with another value for it is deposed and gets no
        // quorum, and this node's promises never report a vote for it.
        if (slot <= _log.Evicted)
        {
            return;
        }

        if (_log.TryGet(slot, out var held, out var heldValue) && (held == ballot || _log.IsChosen(slot, held)))
        {
            ThrowUnless(heldValue.Equals(value), $"two values for {slot} under {ballot}");
            return;
        }

        _log.Hold(slot, ballot, value);
        if (_rules.VoteIsRecorded)
        {
            _effects.Records.Add(new AcceptRecord(slot, ballot, value));
        }
    }

    private void OnConfirm(NodeId from, Confirm m, TimeSpan now)
    {
        if (!MayVote)
        {
            if (m.Chosen > _log.Chosen)
            {
                _effects.Send(_self, Role.Learner, new ChosenUpTo(m.Ballot, m.Chosen));
            }

            RelayLeader(m.Ballot, now);
            return;
        }

        if (!_rules.MayConfirm(m.Ballot, _promisedBallot))
        {
            _effects.Send(from, Role.Proposer, new ConfirmRejected(m.Ballot, _promisedBallot));
            return;
        }

        var awaited = _admission.VotesInDoubt ? _admission.Last : Slot.Zero;
        _effects.Send(from, Role.Proposer, new Confirmed(m.Ballot, m.Number, _log.Chosen, _admission.Doubt, awaited));
        if (m.Chosen > _log.Chosen)
        {
            _effects.Send(_self, Role.Learner, new ChosenUpTo(m.Ballot, m.Chosen));
        }

        RelayLeader(m.Ballot, now);
    }

    /// <summary>
    /// Answers a heartbeat of phase 1. The answer waits for the disk like the promise, so a proposer keeps its ballot
    /// only while a quorum can promise it.
    /// </summary>
    private void OnConfirmElection(NodeId from, Ballot ballot)
    {
        if (MayVote && ballot == _promisedBallot)
        {
            _effects.AfterDurable.Add(new Outgoing(from, Role.Proposer, new Confirmed(ballot, 0, _log.Chosen)));
            RelayElection(from, ballot);
        }
    }

    private void RelayElection(NodeId from, Ballot ballot)
    {
        if (from != _self)
        {
            _effects.Send(_self, Role.Proposer, new ElectionSeen(ballot));
        }
    }

    /// <summary>
    /// Answers behind the replies that the asking role waits for. A proposer gets no answer while the acceptor may
    /// not vote, because it would ignore the repeated data too.
    /// </summary>
    private void OnPing(NodeId from, Ping m)
    {
        var pong = new Pong(m.SentAt, m.ReplyTo, m.IsOrdered);
        if (m.ReplyTo != Role.Proposer)
        {
            _effects.Send(from, Role.Learner, pong);
        }
        else if (MayVote)
        {
            _effects.AfterDurable.Add(new Outgoing(from, Role.Proposer, pong));
        }
    }

    private void OnFetch(NodeId from, Fetch m)
    {
        var first = m.From;
        var last = first + (m.Count - 1);
        var governing = Configurations;
        if (first <= _log.Base)
        {
            _effects.Send(from, Role.Learner, new Truncated(_log.Base, _log.Chosen));
        }
        else if (HasLeft(from, first, governing))
        {
            // The removed node has every slot that it could vote in. It may leave once those slots are durably recorded
            // as chosen here.
            RecordChosen();
            _effects.AfterDurable.Add(
                new Outgoing(from, Role.Learner, new NotMember(governing[^1].Configuration.Version))
            );
        }
        else if (first <= Slot.Min(last, _log.Evicted))
        {
            _effects.FetchFromJournal = (from, first, Slot.Min(last, _log.Evicted));
        }
        else
        {
            var values = _log.Values(first, Slot.Min(last, _log.Chosen));
            _effects.Send(from, Role.Learner, new Entries(first, values, _log.Chosen));
        }
    }

    private static bool HasLeft(NodeId node, Slot first, ImmutableArray<EffectiveConfiguration> governing) =>
        first >= governing[0].From && !governing.Nodes().Contains(node);

    /// <summary>
    /// Resends consecutive votes of one ballot to the local learner, which drops votes beyond its window.
    /// </summary>
    private void ResendVotes(Slot from)
    {
        if (!_log.TryGet(from, out var ballot, out _))
        {
            return;
        }

        _effects.Send(_self, Role.Learner, new LocallyAccepted(ballot, from, _log.Votes(from, ballot), _log.Chosen));
    }

    private void OnLearned(Learned m)
    {
        if (!_rules.FollowsChosen(m.First, _log.Chosen))
        {
            throw new InvariantViolationException(
                $"the acceptor missed its learner's message about {_log.Chosen.Next}: start the node again"
            );
        }

        foreach (var (slot, value) in m.Missing)
        {
            if (slot <= _log.Chosen)
            {
                continue;
            }

            if (_log.TryGet(slot, out _, out var held) && held.Equals(value))
            {
                continue;
            }

            _log.Hold(slot, AcceptorLog.Decided, value);
            _effects.Records.Add(new LearnRecord(slot, value));
        }

        for (var slot = _log.Chosen.Next; slot <= m.Through; slot = slot.Next)
        {
            ThrowUnless(
                _log.TryGet(slot, out _, out _),
                $"{slot} is marked as chosen (≤ {m.Through}) but its value is missing"
            );
        }

        _log.MoveChosen(m.Through);
        if (!IsAdmitted)
        {
            AdmitIfReady();
        }

        if (_effects.Records.Count > 0)
        {
            RecordChosen();
        }
    }

    /// <summary>Records the chosen watermark. It normally accompanies other records, to avoid an extra write.</summary>
    private void RecordChosen()
    {
        if (_log.Chosen <= _chosenRecorded)
        {
            return;
        }

        _chosenRecorded = _log.Chosen;
        _effects.Records.Add(new ChosenRecord(_log.Chosen));
    }

    /// <summary>
    /// Notifies the local proposer of a live leader, at most twice per heartbeat interval and ballot.
    /// </summary>
    private void RelayLeader(Ballot ballot, TimeSpan now)
    {
        if (ballot == _leaderRelayed && now - _leaderRelayedAt < _options.HeartbeatInterval / 2)
        {
            return;
        }

        _leaderRelayed = ballot;
        _leaderRelayedAt = now;
        _effects.Send(_self, Role.Proposer, new LeaderSeen(ballot));
    }

    private static Ballot Max(Ballot a, Ballot b) => a > b ? a : b;
}
