using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>
/// The Paxos acceptor. It stores promises, votes and chosen values, and sends a promise or a vote only after its
/// journal record is durable.
/// </summary>
public sealed partial class Acceptor
{
    private readonly MemberId _self;
    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly Effects _effects = new();
    private readonly AcceptorLog _log;

    // Invariant: never decreases. No vote has a higher ballot, except AcceptorLog.Decided.
    private Ballot _promisedBallot;

    // The chosen watermark that is queued for the journal, and the one that is durable there.
    private Slot _chosenRecorded;
    private Slot _chosenDurable;

    // The last request that the acceptor has dropped because it lags.
    private (Ballot Ballot, Slot Chosen) _dropped;

    private TimeSpan _electionRunsUntil = TimeSpan.MinValue;

    private TimeSpan _leaderRoundTrip;
    private Ballot _leaderRelayed;
    private TimeSpan _leaderRelayedAt = TimeSpan.MinValue;

    /// <summary>
    /// Creates an empty acceptor. Replay its journal with <see cref="Recover(IReadOnlyList{JournalRecord})"/> before
    /// the first step.
    /// </summary>
    /// <param name="self">This member.</param>
    /// <param name="start">The log base to use if the journal contains none.</param>
    /// <param name="options">The timeouts and limits.</param>
    /// <param name="run">A random number that identifies this process.</param>
    public Acceptor(MemberId self, LogBase start, PaxosOptions options, ulong run = 0)
        : this(self, start, options, run, SafetyRules.Paxos) { }

    internal Acceptor(MemberId self, LogBase start, PaxosOptions options, ulong run, SafetyRules rules)
    {
        _self = self;
        _options = options;
        _rules = rules;
        _log = new AcceptorLog(start, options, rules);
        Positions = new JournalPositions(self, run);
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

    /// <summary>Gets the highest version that a leader has reported as done; see <see cref="Confirm"/>.</summary>
    public long DoneVersion { get; private set; }

    /// <summary>Gets the approximate memory of the votes that the acceptor can't evict.</summary>
    internal long UnchosenBytes => _log.UnchosenBytes;

    /// <summary>Gets the positions of this journal and of the peers' journals.</summary>
    internal JournalPositions Positions { get; }

    /// <summary>Gets the known configurations that govern the slots after <see cref="Chosen"/>.</summary>
    public ImmutableArray<EffectiveConfiguration> Configurations => _log.Configurations;

    /// <summary>
    /// Returns, in order, the messages to replay to a learner that starts with the state at <paramref name="learned"/>.
    /// </summary>
    /// <exception cref="InvariantViolationException">A chosen value is missing from the journal.</exception>
    public IEnumerable<Message> GetRecoveredLog(Slot learned) => _log.After(learned);

    /// <summary>Notes what the journal holds as chosen, and frees the memory of old values.</summary>
    /// <param name="chosen">The highest chosen watermark that is durable in the journal.</param>
    internal void OnDurable(Slot chosen)
    {
        _chosenDurable = chosen;
        _log.Evict(_rules.MayEvictThrough(chosen, _log.Chosen));
    }

    /// <summary>Frees the memory of all values through a slot that the recovered journal marks as chosen.</summary>
    internal void EvictThrough(Slot slot) => _log.EvictThrough(slot);

    /// <summary>Handles one input and returns all its effects.</summary>
    /// <exception cref="InvariantViolationException">The member must stop.</exception>
    public Effects Step(MemberId from, Message message, TimeSpan now)
    {
        _effects.Clear();
        switch (message)
        {
            case Prepare m:
                OnPrepare(from, m);
                break;
            case Accept m when MustCatchUpTo(m.Chosen):
                _dropped = (m.Ballot, m.Chosen);
                break;
            case Accept m:
                OnAccept(from, m, now);
                break;
            case Confirm { Number: 0 } m:
                OnConfirmElection(from, m.Ballot, now);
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
            case JournalReport m:
                Positions.OnReport(from, m, _effects);
                break;
            case JournalReceipt m when _rules.HasGoneBack(Positions.OnReceipt(from, m)):
                _effects.Stop = StopReason.Outdated;
                break;
        }

        if (_effects.Records.Count > 0)
        {
            Positions.Record(_effects);
        }

        return _effects;
    }

    /// <summary>
    /// Returns whether to drop a message because the disk is behind and the reply would have to wait for a journal
    /// write. The sender retries.
    /// </summary>
    internal bool ShouldDropWhileDiskIsBehind(MemberId from, Message message) =>
        message switch
        {
            Prepare or Accept or Confirm { Number: 0 } => true,
            Ping { ReplyTo: Role.Proposer, IsOrdered: true } => true,
            Fetch m => from != _self && m.From > _log.Base && HasLeft(from, m),
            _ => false,
        };

    /// <summary>Advances the timers, and exchanges the positions of the journals with the other members.</summary>
    /// <param name="now">The elapsed time.</param>
    /// <param name="isWriting">Whether a journal write is in progress.</param>
    public Effects Tick(TimeSpan now, bool isWriting = false)
    {
        _effects.Clear();

        // A promise or a vote is about to follow. It takes the positions along, instead of waiting for their flush.
        if (!isWriting && now >= _electionRunsUntil)
        {
            Positions.Tick(_effects);
        }

        var configurations = Configurations;
        Positions.Report(configurations.Voters(), now, _options.HeartbeatInterval / 2, _effects);
        Positions.Remind(configurations.MemberIds(), now, _options.ElectionTimeout, _effects);
        return _effects;
    }

    /// <summary>
    /// Returns whether the acceptor must learn a leader's chosen slots before it votes again. Votes beyond a gap can't
    /// be evicted, so a leader that needs this acceptor waits instead of filling its memory.
    /// </summary>
    private bool MustCatchUpTo(Slot leaderChosen) =>
        leaderChosen > _log.Chosen
        && _rules.IsLogFull(_log.UnchosenBytes, Math.Max(_options.LogMemoryBytes, _options.PipelineBytes));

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
        _chosenRecorded = _log.Chosen;
        _effects.Records.Add(new BaseRecord(newBase, _promisedBallot, _log.Chosen));
        Positions.RecordAll(Configurations.MemberIds(), _effects);
    }

    private void OnPrepare(MemberId from, Prepare m)
    {
        // Reject a proposer that is too far behind to be sent all missing votes. Send the watermark so that it
        // catches up, because its member may not know a leader to ask.
        var tooFarBehind =
            _log.Chosen - m.ChosenThrough > _options.LearnerWindow || !_rules.ReportsAll(m.ChosenThrough, _log.Evicted);
        if (tooFarBehind || !_rules.MayPromise(m.Ballot, _promisedBallot))
        {
            _effects.Send(from, Role.Proposer, new PrepareRejected(m.Ballot, _promisedBallot));
            if (tooFarBehind)
            {
                OnFetch(from, new Fetch(m.ChosenThrough.Next, Count: 0));
            }

            return;
        }

        Promise(m.Ballot);
        RelayElection(from, m.Ballot);
        var outbox = _rules.PromiseWaitsForDisk ? _effects.AfterDurable : _effects.ImmediateMessages;
        var configurations = Configurations;
        var chosenThrough = m.ChosenThrough == Slot.End ? _log.Chosen : m.ChosenThrough;
        var first = chosenThrough.Next;
        var part = ImmutableArray.CreateBuilder<AcceptedEntry>();
        var size = 0;
        var sent = 0L;

        // The local promise crosses no link.
        var window = from == _self ? long.MaxValue : _options.PipelineBytes;
        foreach (var (slot, ballot, value) in _log.GetVotesAfter(chosenThrough))
        {
            if (!_rules.PromiseReports(slot, chosenThrough))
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
            var promise = new Promise(m.Ballot, _log.Chosen, first, last, entries, configurations);
            outbox.Add(new Outgoing(from, Role.Proposer, promise));
        }
    }

    private void OnAccept(MemberId from, Accept m, TimeSpan now)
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
        }

        var outbox = _rules.VoteWaitsForDisk ? _effects.AfterDurable : _effects.ImmediateMessages;
        var accepted = new Accepted(m.Ballot, m.First, m.Values.Length);
        outbox.Add(new Outgoing(from, Role.Proposer, accepted));
        if (m.NotifyLearners)
        {
            SendVoteToLearners(from, accepted, outbox);
        }

        _effects.Send(_self, Role.Learner, new LocallyAccepted(m.Ballot, m.First, m.Values, m.Chosen));
        RelayLeader(m.Ballot, now);
    }

    /// <summary>
    /// Sends a vote to the learners that count it. Each needs the leader's vote and its own member's vote.
    /// </summary>
    private void SendVoteToLearners(MemberId leader, Accepted accepted, List<Outgoing> outbox)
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
        // quorum, and this member's promises never report a vote for it.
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

    private void OnConfirm(MemberId from, Confirm m, TimeSpan now)
    {
        DoneVersion = Math.Max(DoneVersion, m.DoneVersion);
        if (!_rules.MayConfirm(m.Ballot, _promisedBallot))
        {
            _effects.Send(from, Role.Proposer, new ConfirmRejected(m.Ballot, _promisedBallot));
            return;
        }

        _leaderRoundTrip = m.RoundTrip;
        var durable = _rules.ReportedAsDurable(_chosenDurable, _log.Chosen);
        _effects.Send(from, Role.Proposer, new Confirmed(m.Ballot, m.Number, _log.Chosen, durable));
        if (m.Chosen > _log.Chosen)
        {
            _effects.Send(_self, Role.Learner, new ChosenUpTo(m.Ballot, m.Chosen));
        }

        RelayLeader(m.Ballot, now);
    }

    /// <summary>
    /// Answers a heartbeat of phase 1. The answer waits for the disk like the promise, so it shows that the promise is
    /// on its way. The heartbeats begin before the <see cref="Prepare"/>, while the proposer writes its own promise.
    /// </summary>
    private void OnConfirmElection(MemberId from, Ballot ballot, TimeSpan now)
    {
        if (ballot == _promisedBallot)
        {
            _effects.AfterDurable.Add(new Outgoing(from, Role.Proposer, new Confirmed(ballot, 0, _log.Chosen)));
        }

        if (ballot >= _promisedBallot)
        {
            _electionRunsUntil = now + _options.ElectionTimeout;
            RelayElection(from, ballot);
        }
    }

    private void RelayElection(MemberId from, Ballot ballot)
    {
        if (from != _self)
        {
            _effects.Send(_self, Role.Proposer, new ElectionSeen(ballot));
        }
    }

    /// <summary>
    /// Answers an ordered ping behind the replies that the asking role waits for. A leader gets no answer while the
    /// acceptor drops its values, because it would send them again. A higher ballot may need it to complete phase 1.
    /// </summary>
    private void OnPing(MemberId from, Ping m)
    {
        var pong = new Pong(m.SentAt, m.ReplyTo, m.IsOrdered);
        if (m.ReplyTo != Role.Proposer || !m.IsOrdered)
        {
            _effects.Send(from, m.ReplyTo == Role.Proposer ? Role.Proposer : Role.Learner, pong);
        }
        else if (from != _dropped.Ballot.Member || _promisedBallot > _dropped.Ballot || !MustCatchUpTo(_dropped.Chosen))
        {
            _effects.AfterDurable.Add(new Outgoing(from, Role.Proposer, pong));
        }
    }

    private void OnFetch(MemberId from, Fetch m)
    {
        var first = m.From;
        var last = first + (m.Count - 1);

        // A poll works in both directions: this member may not know the only peers that are ahead of it.
        if (m.Count == 0 && first > _log.Chosen.Next)
        {
            _effects.Send(_self, Role.Learner, new PeerAhead(from, first + -1));
        }

        if (first <= _log.Base)
        {
            _effects.Send(from, Role.Learner, new Truncated(_log.Base, _log.Chosen));
        }
        else if (HasLeft(from, m))
        {
            // The removed member has every slot that it could vote in. It may leave once those slots are durably
            // recorded as chosen here.
            RecordChosen();
            _effects.AfterDurable.Add(
                new Outgoing(from, Role.Learner, new NotMember(Configurations[^1].Configuration.Version))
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

    // A member that has just entered knows configurations whose slots it does not hold yet.
    private bool HasLeft(MemberId member, Fetch m) =>
        m.Count == 0
        && Slot.Min(m.From, _log.Chosen.Next) >= _log.ActiveFrom
        && !Configurations.MemberIds().Contains(member);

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
                $"the acceptor missed its learner's message about {_log.Chosen.Next}: start the member again"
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
            if (!_log.TryGet(slot, out _, out _))
            {
                throw new InvariantViolationException(
                    $"{slot} is marked as chosen (≤ {m.Through}) but its value is missing"
                );
            }
        }

        _log.MoveChosen(m.Through);

        // A restart must know that a configuration governs, or phase 1 would need the former voters.
        var passesBoundary = _chosenRecorded.Next < _log.ActiveFrom && _log.ActiveFrom <= _log.Chosen.Next;
        if (_effects.Records.Count > 0 || (passesBoundary && _rules.BoundaryIsRecorded))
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
        _effects.Send(_self, Role.Proposer, new LeaderSeen(ballot, _leaderRoundTrip));
    }

    private static Ballot Max(Ballot a, Ballot b) => a > b ? a : b;
}
