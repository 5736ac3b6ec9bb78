using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>
/// Runs phase 2 for one ballot: the slots in flight, the command queue and the read barriers. The proposer creates an
/// instance when phase 1 succeeds and discards the instance on stepping down, so no state leaks between ballots.
/// </summary>
internal sealed class Leadership
{
    private const int MaxVoteLag = 3;

    private readonly NodeId _self;
    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly ImmutableArray<Value> _adoptedValues;
    private readonly ReadRounds _reads;
    private readonly Followers _followers;

    // _configurations includes all changes proposed under this ballot. _activeConfigurations holds those that govern
    // the slots after _chosenSlot, and _recipients holds their members.
    private readonly ConfigurationHistory _configurations;
    private ImmutableArray<EffectiveConfiguration> _activeConfigurations;
    private ImmutableArray<NodeId> _recipients;

    // No-ops fill the log through this slot, so that the newest configuration takes effect and repairs end promptly.
    private Slot _fillThrough;

    // Invariant: _inFlight[i] is the value of slot _chosenSlot + 1 + i.
    private readonly List<InFlight> _inFlight = [];
    private int _inFlightBytes;
    private Slot _chosenSlot;
    private Slot _announcedSlot;

    // The last slot whose votes are also sent to the learners.
    private Slot _lastSentToLearners;

    // Highest slot that each node has voted in under this ballot.
    private readonly Dictionary<NodeId, Slot> _votedSlot = [];

    // The nodes that have voted in doubt, each with the latest confirmation number at the time of its last such vote.
    private readonly Dictionary<NodeId, long> _inDoubt = [];

    private readonly CommandQueue _queue;
    private bool _isNoOpRequested;

    private readonly LeaderStopwatch _stopwatch;

    private TimeSpan _heartbeatAt = TimeSpan.MinValue;
    private int _heartbeatsWithoutQuorum;
    private long _quorumNumberSeen;

    public Leadership(
        NodeId self,
        Ballot ballot,
        PaxosOptions options,
        SafetyRules rules,
        Preparation preparation,
        Instant now
    )
    {
        _self = self;
        Ballot = ballot;
        _options = options;
        _rules = rules;
        _stopwatch = new LeaderStopwatch(options.ElectionTimeout);
        _followers = new Followers(HeartbeatsInElectionTimeout);
        _queue = new CommandQueue(options);
        _chosenSlot = _announcedSlot = preparation.Held;
        _adoptedValues = [.. preparation.Adopted(now.WallClock)];
        FirstOwnSlot = _chosenSlot + _adoptedValues.Length + 1;
        _configurations = new ConfigurationHistory(preparation.GoverningFromHeld);
        FillUntilNewestGoverns();
        _reads = new ReadRounds(options, rules, ballot);
        RefreshConfigurations();
    }

    public Ballot Ballot { get; }

    /// <summary>Gets the slot through which all values are chosen.</summary>
    public Slot Chosen => _chosenSlot;

    /// <summary>
    /// Gets the first slot after the adopted values. The leader serves reads once this slot is chosen.
    /// </summary>
    public Slot FirstOwnSlot { get; }

    /// <summary>
    /// Whether no quorum has replied for an election timeout. The time is measured in heartbeats sent, so a process
    /// suspension does not count.
    /// </summary>
    public bool HasLostQuorum => _heartbeatsWithoutQuorum > HeartbeatsInElectionTimeout + 1;

    private int HeartbeatsInElectionTimeout => (int)(_options.ElectionTimeout / _options.HeartbeatInterval);

    /// <summary>Gets the newest configuration in the log, which may not be in effect yet.</summary>
    public Configuration LatestConfiguration => _configurations.LatestConfiguration;

    /// <summary>Returns the most up-to-date live voter other than this node, or null if there is none.</summary>
    public NodeId? FindBestSuccessor()
    {
        NodeId? best = null;
        foreach (var voter in LatestConfiguration.Voters)
        {
            if (voter == _self || !_followers.IsAlive(voter))
            {
                continue;
            }

            if (best is null || _followers.GetChosenSlot(voter) > _followers.GetChosenSlot(best.Value))
            {
                best = voter;
            }
        }

        return best;
    }

    /// <summary>Returns the deadline of the current batch, or null if it is not waiting for more commands.</summary>
    public TimeSpan? GetBatchDeadline(Instant now) => _queue.GetBatchDeadline(now.Elapsed);

    public void Start(Instant now, Effects effects)
    {
        foreach (var value in _adoptedValues)
        {
            Track(value, now);
        }

        SendInPieces(_recipients, _chosenSlot.Next, _adoptedValues, effects);
        StartStopwatchIfDue(now.Elapsed);
        if (HasRoom)
        {
            Propose(CreateValue([], now), now, effects);
        }
        else
        {
            _isNoOpRequested = true;
        }

        SendHeartbeat(now, effects);
    }

    public void OnPropose(NodeId from, Propose m, Instant now, Effects effects)
    {
        if (!_queue.TryAdd(m.Commands))
        {
            effects.Send(from, Role.Facade, new ProposeRejected(m.Batch, Rejection.Overloaded));
            return;
        }

        if (m.Commands.IsEmpty)
        {
            _isNoOpRequested = true;
        }

        Flush(now, effects);
    }

    public void OnReadBarrierRequest(NodeId from, ReadBarrierRequest m, Effects effects)
    {
        if (!_reads.TryAdd(from, m.Number))
        {
            effects.Send(from, Role.Facade, new ReadBarrierRejected(m.Number, Rejection.Overloaded));
        }
        else
        {
            StartReadRound(effects);
        }
    }

    public void OnAccepted(NodeId from, Accepted m, Instant now, Effects effects)
    {
        if (!_rules.VoteCounts(Ballot, m.Ballot))
        {
            return;
        }

        if (m.IsInDoubt)
        {
            _inDoubt[from] = _reads.LastNumber;
        }

        _votedSlot[from] = Slot.Max(_votedSlot.GetValueOrDefault(from), m.First + (m.Count - 1));
        for (
            var i = Math.Max(0, (int)(m.First - _chosenSlot.Next));
            i < _inFlight.Count && i < m.First - _chosenSlot.Next + m.Count;
            i++
        )
        {
            var slot = _inFlight[i];
            var voter = slot.Configuration.SetOf(from);
            slot.Votes |= voter;
            slot.Messages += voter.Count;
        }

        CountVotes(now, effects);
    }

    private void CountVotes(Instant now, Effects effects)
    {
        var recipients = _recipients;
        AdvanceWatermark(now.Elapsed);
        if (_chosenSlot == _announcedSlot)
        {
            return;
        }

        if (recipients != _recipients)
        {
            NotifyRemovedMembers(recipients, effects);
        }

        Flush(now, effects);
        if (_chosenSlot != _announcedSlot)
        {
            Announce(effects);
        }

        StartReadRound(effects);
    }

    /// <summary>
    /// Sends the new watermark to the learners. Voters that count votes themselves receive it with the next message.
    /// </summary>
    private void Announce(Effects effects)
    {
        _announcedSlot = _chosenSlot;
        var chosen = new ChosenUpTo(Ballot, _chosenSlot);
        foreach (var node in _recipients)
        {
            if (
                node == _self
                || _chosenSlot != _lastSentToLearners
                || !HasVoted(_self, _chosenSlot)
                || !HasVoted(node, _chosenSlot)
            )
            {
                effects.Send(node, Role.Learner, chosen);
            }
        }
    }

    private bool HasVoted(NodeId node, Slot slot) => _votedSlot.GetValueOrDefault(node) >= slot;

    public void OnConfirmed(NodeId from, Confirmed m, Effects effects)
    {
        if (!_rules.ConfirmationCounts(Ballot, m.Ballot))
        {
            return;
        }

        if (m.InDoubtUntil is { } awaited)
        {
            // An idle cluster would otherwise never reach the slot that admits the node.
            _fillThrough = Slot.Max(_fillThrough, awaited);
        }
        else
        {
            _followers.Acknowledge(from, m.Chosen, m.Number);

            // The node has restored its promises since it voted, and none of them rules out this ballot.
            if (_inDoubt.TryGetValue(from, out var votedAt) && m.Number > votedAt)
            {
                _inDoubt.Remove(from);
            }
        }

        var quorumNumber = _reads.Confirm(from, m.Number, _activeConfigurations, effects, m.InDoubtUntil is not null);
        if (quorumNumber > _quorumNumberSeen)
        {
            _quorumNumberSeen = quorumNumber;
            _heartbeatsWithoutQuorum = 0;
        }

        StartReadRound(effects);
    }

    public void Tick(Instant now, Effects effects)
    {
        _stopwatch.Advance(now.Elapsed);
        if (now.Elapsed - _heartbeatAt >= _options.HeartbeatInterval)
        {
            // Votes in doubt may have become valid.
            CountVotes(now, effects);
            SendHeartbeat(now, effects);
            Resend(now, effects);
            PromoteCandidates(now, effects);
        }

        Flush(now, effects);
    }

    /// <summary>Proposes another configuration; see <see cref="SafetyRules.MayReconfigure"/>.</summary>
    /// <returns>The reason for the rejection, or null if the configuration was proposed.</returns>
    public Rejection? TryReconfigure(Configuration next, Instant now, Effects effects)
    {
        // A leader cannot remove its own vote. It must first transfer leadership to a remaining voter.
        if (_configurations.LatestConfiguration.IsVoter(_self) && !next.IsVoter(_self))
        {
            return Rejection.NotLeader;
        }

        if (
            !_rules.MayReconfigure(
                next.Version == LatestConfiguration.Version + 1,
                _configurations.NewestFrom <= _chosenSlot.Next,
                _chosenSlot >= FirstOwnSlot
            )
        )
        {
            return Rejection.NotNext;
        }

        if (!_rules.IsSafeChange(LatestConfiguration, next))
        {
            return Rejection.UnsafeChange;
        }

        if (next.Voters.Any(v => !LatestConfiguration.IsVoter(v) && !HasCaughtUp(v)))
        {
            return Rejection.NotCaughtUp;
        }

        if (next.Voters.Count(v => v == _self || _followers.IsAlive(v)) < next.QuorumSize)
        {
            return Rejection.TooFewAlive;
        }

        if (!HasRoom)
        {
            return Rejection.Overloaded;
        }

        Propose(CreateValue([], now, next), now, effects);
        Flush(now, effects);
        return null;
    }

    private void PromoteCandidates(Instant now, Effects effects)
    {
        foreach (var member in LatestConfiguration.Members)
        {
            if (member.Kind != MemberKind.Candidate || !HasCaughtUp(member.Id))
            {
                continue;
            }

            TryReconfigure(LatestConfiguration.With(member.Id, MemberKind.Voter), now, effects);
            return;
        }
    }

    private bool HasCaughtUp(NodeId node) => _rules.HasCaughtUp(_followers.Lag(node));

    /// <summary>
    /// Rejects the pending reads. Queued and in-flight commands have an unknown outcome, and their senders retry.
    /// </summary>
    public void Abandon(Effects effects) => _reads.RejectAll(effects);

    public void CheckInvariants()
    {
        ThrowUnless(
            _inFlight.Count <= Math.Max(_options.PipelineWindow, _adoptedValues.Length + 1),
            "more slots in flight than the window"
        );
        ThrowUnless(_queue.Count <= _options.QueueCommands, "the command queue exceeds its limit");
        ThrowUnless(_announcedSlot <= _chosenSlot, "the leader announced a slot that is not chosen");
        ThrowUnless(
            _inFlight.Count <= Math.Max(LatestConfiguration.Alpha, _adoptedValues.Length),
            "a slot is in flight whose voters are not known"
        );
    }

    private void AdvanceWatermark(TimeSpan now)
    {
        var done = 0;
        var answered = 0;
        var sentAt = now;
        while (
            done < _inFlight.Count
            && _rules.WatermarkPasses(
                HasQuorum(_inFlight[done]),
                done + 1 < _inFlight.Count && HasQuorum(_inFlight[done + 1])
            )
        )
        {
            _inFlightBytes -= _inFlight[done].Value.Size;
            answered += _inFlight[done].Value.Commands.Length;
            sentAt = _inFlight[done].SentAt;
            done++;
        }

        _inFlight.RemoveRange(0, done);
        _chosenSlot += done;
        StartStopwatchIfDue(now);
        if (done > 0 && _inFlight.Count == 0)
        {
            _queue.OnAnswered(answered, now - sentAt, now);
        }

        if (done > 0 && _configurations.RemoveBefore(_chosenSlot.Next))
        {
            RefreshConfigurations();
        }
    }

    private void StartStopwatchIfDue(TimeSpan now)
    {
        if (_rules.StopwatchRuns(_chosenSlot, FirstOwnSlot))
        {
            _stopwatch.Start(now);
        }
    }

    private Value CreateValue(ImmutableArray<ReadOnlyMemory<byte>> commands, Instant now, Configuration? next = null) =>
        new(Ballot, _stopwatch.Advance(now.Elapsed), now.WallClock, commands, next);

    private bool HasQuorum(InFlight slot) =>
        _rules.IsDecisive(_rules.CountVoters(slot.Votes, slot.Messages), CountInDoubt(slot), slot.Configuration);

    private int CountInDoubt(InFlight slot)
    {
        var count = 0;
        foreach (var (node, _) in _inDoubt)
        {
            count += slot.Configuration.IsVoter(node) && slot.Votes.Contains(slot.Configuration.SetOf(node)) ? 1 : 0;
        }

        return count;
    }

    /// <summary>Sends removed members a final message with the watermark that ends their membership.</summary>
    private void NotifyRemovedMembers(ImmutableArray<NodeId> before, Effects effects)
    {
        foreach (var node in before)
        {
            if (!_recipients.Contains(node))
            {
                effects.Send(node, Role.Learner, new ChosenUpTo(Ballot, _chosenSlot));
            }
        }
    }

    /// <summary>
    /// Schedules no-ops until the newest configuration takes effect, even if an earlier leader proposed it. An idle
    /// cluster would otherwise never reach that slot.
    /// </summary>
    private void FillUntilNewestGoverns() => _fillThrough = Slot.Max(_fillThrough, _configurations.NewestFrom + -1);

    private void RefreshConfigurations()
    {
        _activeConfigurations = _configurations.From(_chosenSlot.Next);
        _recipients = _activeConfigurations.Nodes();
    }

    private Slot NextSlot => _chosenSlot + _inFlight.Count + 1;

    private bool HasRoom =>
        _inFlight.Count < _options.PipelineWindow
        && _inFlightBytes < _options.PipelineBytes
        && _rules.KnowsVoters(NextSlot, _chosenSlot, LatestConfiguration.Alpha);

    /// <summary>
    /// Proposes queued commands while the pipeline window has room. Commands that arrive while slots are in flight, or
    /// shortly afterward, form one batch.
    /// </summary>
    private void Flush(Instant now, Effects effects)
    {
        while (HasRoom && (NextSlot <= _fillThrough || (HasPendingWork && IsBatchReady(now.Elapsed))))
        {
            _isNoOpRequested = false;
            Propose(CreateValue(_queue.Take(), now), now, effects);
        }
    }

    private bool HasPendingWork => _queue.Count > 0 || _isNoOpRequested;

    /// <summary>Returns whether to propose the next batch now. The ballot's first new slot is never delayed.</summary>
    private bool IsBatchReady(TimeSpan now) =>
        NextSlot == FirstOwnSlot
        || _queue.HasFullBatch
        || (_inFlight.Count < _options.EagerSlots && (_isNoOpRequested || _queue.GetBatchDeadline(now) is null));

    private void Propose(Value value, Instant now, Effects effects)
    {
        var slot = NextSlot;
        _announcedSlot = _chosenSlot;
        Track(value, now);
        var notifyLearners =
            value.Next is null
            && value.Commands.Length < _options.NotifyLearnersBelow
            && _inFlight is [{ Configuration: { QuorumSize: 2 } voters }]
            && AreAllVotersCurrent(voters);
        if (notifyLearners)
        {
            _lastSentToLearners = slot;
        }

        effects.SendTo(_recipients, Role.Acceptor, new Accept(Ballot, slot, [value], _chosenSlot, notifyLearners));
    }

    /// <summary>
    /// Returns whether all voters have voted recently. Only then are votes sent to learners: reads must wait for such
    /// slots, and would block on one that cannot reach a quorum, for example because a disk is full.
    /// </summary>
    private bool AreAllVotersCurrent(Configuration configuration) =>
        configuration.Voters.All(v => HasVoted(v, _chosenSlot + -MaxVoteLag));

    private void Track(Value value, Instant now)
    {
        var slot = NextSlot;
        _inFlight.Add(new InFlight(value, _configurations.At(slot)) { SentAt = now.Elapsed });
        _inFlightBytes += value.Size;
        if (value.Next is not { } next || !_configurations.Add(slot, next, _rules))
        {
            return;
        }

        FillUntilNewestGoverns();
        RefreshConfigurations();
    }

    private void SendHeartbeat(Instant now, Effects effects)
    {
        _heartbeatAt = now.Elapsed;
        _heartbeatsWithoutQuorum++;
        var number = _reads.NextNumber();
        _followers.RecordHeartbeat(number, _chosenSlot);
        effects.SendTo(_recipients, Role.Acceptor, CreateConfirm(number));
    }

    private Confirm CreateConfirm(long number) => new(Ballot, number, _chosenSlot);

    private void StartReadRound(Effects effects)
    {
        if (!_rules.ReadsOpen(_chosenSlot, FirstOwnSlot) || !_reads.TryBegin(Barrier, out var number))
        {
            return;
        }

        effects.SendTo(_activeConfigurations.Voters(), Role.Acceptor, CreateConfirm(number));
        _reads.CompleteConfirmed(_activeConfigurations, effects);
    }

    /// <summary>
    /// Gets the slot that a new read must wait for. It includes a slot whose votes go to the learners as soon as the
    /// local acceptor has voted. This proposer receives that vote before any learner can count it.
    /// </summary>
    private Slot Barrier =>
        HasVoted(_self, _lastSentToLearners) ? _rules.ReadBarrierSlot(_chosenSlot, _lastSentToLearners) : _chosenSlot;

    /// <summary>Resends the values that a voter has not acknowledged in time.</summary>
    private void Resend(Instant now, Effects effects)
    {
        var due = 0;
        while (due < _inFlight.Count && now.Elapsed - _inFlight[due].SentAt >= GetResendDelay(_inFlight[due].Value))
        {
            due++;
        }

        if (due == 0)
        {
            return;
        }

        foreach (var voter in _activeConfigurations.Voters())
        {
            var lacking = _inFlight.FindIndex(0, due, s =>
                s.Configuration.IsVoter(voter) && !s.Votes.Contains(s.Configuration.SetOf(voter))
            );
            if (lacking < 0)
            {
                continue;
            }

            SendInPieces(
                [voter],
                _chosenSlot + lacking + 1,
                [.. _inFlight[lacking..due].Select(s => s.Value)],
                effects
            );
        }

        foreach (var slot in _inFlight.Take(due))
        {
            slot.SentAt = now.Elapsed;
        }
    }

    /// <summary>Allows two heartbeat intervals, plus one per MiB to transmit and store the value.</summary>
    private TimeSpan GetResendDelay(Value value) => _options.HeartbeatInterval * (2 + (value.Size >> 20));

    private void SendInPieces(ImmutableArray<NodeId> to, Slot first, ImmutableArray<Value> values, Effects effects)
    {
        for (var begin = 0; begin < values.Length; )
        {
            var end = begin;
            for (
                var bytes = 0;
                end < values.Length && (end == begin || bytes + values[end].Size <= _options.MessageBytes);
                end++
            )
            {
                bytes += values[end].Size;
            }

            effects.SendTo(to, Role.Acceptor, new Accept(Ballot, first + begin, values[begin..end], _chosenSlot));
            begin = end;
        }
    }

    private sealed class InFlight(Value value, Configuration configuration)
    {
        public Value Value { get; } = value;

        /// <summary>The configuration whose voters decide the slot.</summary>
        public Configuration Configuration { get; } = configuration;

        public VoterSet Votes { get; set; }

        public int Messages { get; set; }

        public TimeSpan SentAt { get; set; }
    }
}
