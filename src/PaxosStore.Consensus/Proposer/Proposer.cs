using System.Collections.Immutable;
using static PaxosStore.Consensus.InvariantViolationException;

namespace PaxosStore.Consensus;

/// <summary>The state of a proposer.</summary>
public enum ProposerPhase
{
    /// <summary>Follows a leader, or waits for its election timeout.</summary>
    Idle,

    /// <summary>Checks that a quorum has no live leader before starting a ballot (pre-vote).</summary>
    Probing,

    /// <summary>Runs phase 1 with a new ballot.</summary>
    Preparing,

    /// <summary>Runs phase 2 as the leader.</summary>
    Leading,
}

/// <summary>The current time, which the host passes to each step.</summary>
/// <param name="Elapsed">Monotonic time of this member, read after the input arrived.</param>
/// <param name="WallClock">Unix milliseconds, stamped on values. No decision depends on it.</param>
public readonly record struct Instant(TimeSpan Elapsed, long WallClock);

/// <summary>
/// The Paxos proposer. It runs elections and phase 1. As the leader, it delegates phase 2 and read barriers to a
/// <see cref="Leadership"/>.
/// </summary>
/// <remarks>
/// An election has three steps. Disks and links can be slower than any fixed timeout, and with a fixed deadline each
/// attempt would cancel the previous one forever. So each step waits for its work. No timeout affects safety.
/// <list type="number">
/// <item>Probe (pre-vote). A quorum must say that it has no live leader, so that a member that returns from a partition
/// does not depose a working one.</item>
/// <item>The own promise. The local acceptor makes the ballot durable first, so that a restart can't reuse it. From
/// here on, heartbeats keep the other voters from starting an election of their own.</item>
/// <item>The promises of a quorum. A short timeout detects that no quorum is alive, and a long one that its disks have
/// stalled. After either, the proposer probes again.</item>
/// </list>
/// </remarks>
public sealed class Proposer
{
    // When the leader's process ends, the first voter waits for this fraction of a heartbeat interval before it probes.
    // If it probed at once, the other voters might not have noticed yet, and would refuse.
    private const double PeerDownDelay = 0.1;

    // The initial waits of phase 1, in election timeouts: for this member's own promise, and then for the promises of a
    // quorum. The first is short, because a proposer with a stalled disk holds off voters that could win. The second is
    // long, because a new ballot would need the same slow disks again.
    private const int OwnPromiseInElections = 2;
    private const int PromisesInElections = 16;

    private readonly MemberId _self;
    private readonly PaxosOptions _options;
    private readonly SafetyRules _rules;
    private readonly SplitMix _random;
    private readonly long _promisedAtStart;
    private readonly Effects _effects = new();

    private ProposerPhase _phase;

    // The configurations that govern the undelivered slots. They select the members to probe; phase 1 determines its
    // own configurations from the promises.
    private ImmutableArray<EffectiveConfiguration> _activeConfigurations;

    // Invariant: belongs to this member and increases with each attempt.
    private Ballot _ballot;
    private long _highestRound;

    private Ballot _leaderBallot;
    private bool _isLeaderAlive;
    private TimeSpan? _leaderSeenAt;

    // The time in which a quorum answers the leader, from the leader's heartbeats. After a lost packet, TCP delivers
    // nothing for about one round trip. The timeouts add this time, so that such a pause starts no election.
    private TimeSpan _leaderRoundTrip;

    // Until this time the member refuses probes, because it follows a leader or waits for the end of an election.
    private TimeSpan _followsUntil = TimeSpan.MinValue;
    private TimeSpan? _deadline;
    private TimeSpan _heartbeatAt;
    private int _failedAttempts;

    private readonly Probes _probes = new();
    private Preparation _preparation;

    // These values stretch the waits of phase 1 on slow links and disks: the round trip of the successful probe, the
    // time that the local acceptor took for its last promise, and the wait for a quorum's promises, which doubles
    // whenever it expires. ResetTimeouts clears them once a leader exists, so that the next failover is fast again.
    private TimeSpan _roundTrip;
    private TimeSpan _ownPromiseTime;
    private TimeSpan? _ownPromiseAskedAt;
    private TimeSpan _promisesTimeout;

    // The highest ballot that any member is known to have started, and the number of ballots since the last leader.
    // Many ballots without a leader suggest that all disks are slow, so GetOwnPromiseTimeout grows with that number.
    private Ballot _electionBallot;
    private int _ballotsWithoutLeader;

    // The end of the current wait for a disk in phase 1. Until then SendHeartbeat keeps the other voters from starting
    // an election. Without this limit, one proposer with a stalled disk would block all elections.
    private TimeSpan _holdsUntil;

    // Invariant: non-null if and only if the phase is Leading. Its ballot is _ballot.
    private Leadership? _leadership;

    /// <summary>Creates an idle proposer.</summary>
    /// <param name="self">This member.</param>
    /// <param name="configurations">The configurations that govern the slots after the delivered ones.</param>
    /// <param name="options">The timeouts and limits.</param>
    /// <param name="promised">
    /// The local acceptor's promise after journal replay. This member has never used a higher ballot.
    /// </param>
    /// <param name="seed">The seed for randomized timeouts.</param>
    public Proposer(
        MemberId self,
        ImmutableArray<EffectiveConfiguration> configurations,
        PaxosOptions options,
        Ballot promised,
        ulong seed
    )
        : this(self, configurations, options, promised, seed, SafetyRules.Paxos) { }

    internal Proposer(
        MemberId self,
        ImmutableArray<EffectiveConfiguration> configurations,
        PaxosOptions options,
        Ballot promised,
        ulong seed,
        SafetyRules rules
    )
    {
        _self = self;
        _activeConfigurations = configurations;
        _options = options;
        _rules = rules;
        _random = new SplitMix(seed);
        _promisedAtStart = promised.Round;
        _preparation = new Preparation(self, configurations, rules);
        ResetTimeouts();
    }

    /// <summary>Gets the current phase.</summary>
    public ProposerPhase Phase => _phase;

    /// <summary>Gets the latest ballot that this proposer started.</summary>
    public Ballot Ballot => _ballot;

    /// <summary>Gets the elapsed time at which this member last heard from another leader, or null.</summary>
    public TimeSpan? LeaderSeenAt => _leaderSeenAt;

    /// <summary>Gets the presumed leader, or null if no live leader is known.</summary>
    public MemberId? Leader =>
        _phase switch
        {
            ProposerPhase.Leading => _self,
            _ when _isLeaderAlive => _leaderBallot.Member,
            _ => null,
        };

    /// <summary>Gets whether this member leads and hands over, because its disk or its applied state lags.</summary>
    public bool IsLagging => _leadership?.IsLagging ?? false;

    /// <summary>Gets or sets the host's consent to the promotion of a candidate that has caught up.</summary>
    public Func<MemberId, bool> MayPromote { get; set; } = static _ => true;

    /// <summary>Gets the chosen watermark, or null if this member is not the leader.</summary>
    public Slot? Chosen => _leadership?.Chosen;

    /// <summary>
    /// Returns when the proposer needs a <see cref="Tick"/> besides the one in each heartbeat interval, or null.
    /// </summary>
    public TimeSpan? GetTickDeadline(Instant now)
    {
        if (_leadership is not null)
        {
            return _leadership.GetDeadline(now);
        }

        var deadline = _phase == ProposerPhase.Preparing ? _heartbeatAt : _deadline;
        return deadline < now.Elapsed + _options.HeartbeatInterval ? deadline : null;
    }

    /// <summary>Handles one input and returns all its effects.</summary>
    /// <exception cref="InvariantViolationException">The member must stop.</exception>
    public Effects Step(MemberId from, Message message, Instant now)
    {
        _effects.Clear();
        switch (message)
        {
            case LeaderSeen m:
                OnLeaderSeen(m.Ballot, m.RoundTrip, now);
                break;
            case ElectionSeen m:
                OnElectionSeen(m.Ballot, now.Elapsed);
                break;
            case PeerDown m:
                _leadership?.OnPeerDown(m.Peer, _effects);
                OnPeerDown(m.Peer, now.Elapsed);
                break;
            case Probe m:
                OnProbe(from, m, now);
                break;
            case ProbeAnswer m:
                OnProbeAnswer(from, m, now);
                break;
            case Promise m:
                OnPromise(from, m, now);
                break;
            case Pong { IsOrdered: false }:
                OnAlive(from, now.Elapsed);
                break;
            case Pong m:
                OnPong(from, m, now);
                break;
            case PrepareRejected m
                when m.Ballot == _ballot && m.Promised <= _ballot && _phase == ProposerPhase.Preparing:
                // The acceptor has promised no higher ballot, so it refused because this member's log is too far
                // behind. Pause for two election timeouts, by which the timers of all other voters have expired. A
                // quick retry would fail again, and its heartbeats would keep the up-to-date voters from starting their
                // election.
                GiveUp(now.Elapsed + (2 * _options.ElectionTimeout));
                break;
            case PrepareRejected m:
                OnRejected(m.Ballot, m.Promised, now);
                break;
            case AcceptRejected m:
                OnRejected(m.Ballot, m.Promised, now);
                break;
            case ConfirmRejected m:
                OnRejected(m.Ballot, m.Promised, now);
                break;
            case Accepted m:
                _leadership?.OnAccepted(from, m, now, _effects);
                break;
            case Confirmed { Number: 0 } m:
                OnElectionConfirmed(from, m.Ballot, now.Elapsed);
                break;
            case Confirmed m:
                _leadership?.OnConfirmed(from, m, _effects);
                break;
            case Propose m:
                OnPropose(from, m, now);
                break;
            case ProposeQuery m:
                var isReceived = _leadership?.HasReceived(from, m.Batch) ?? false;
                _effects.Send(from, Role.Facade, new ProposeStatus(m.Batch, isReceived));
                break;
            case ReadRequested m:
                OnReadRequested(m);
                break;
            case Reconfigure m:
                OnReconfigure(from, m, now);
                break;
            case Configured m:
                _activeConfigurations = m.ActiveConfigurations;
                break;
            case HandOver { To: { } to }:
                _leadership?.BeginHandOver(to, now, _effects);
                break;
            case HandOver:
                HandOverToBest();
                break;
            case TakeOver m:
                OnTakeOver(m.Ballot, now);
                break;
        }

        CheckInvariants();
        return _effects;
    }

    /// <summary>Advances the election, heartbeat and batch timers.</summary>
    public Effects Tick(Instant now)
    {
        _effects.Clear();
        if (_leadership is { } leadership)
        {
            leadership.Tick(now, MayPromote, _effects);
            if (leadership.HasLostQuorum)
            {
                StepDown(now);
            }
        }
        else
        {
            if (now.Elapsed - _leaderSeenAt >= _options.ElectionTimeout + _leaderRoundTrip)
            {
                _isLeaderAlive = false;
            }

            if (_rules.MayLead(_activeConfigurations.IsVoterInAll(_self)))
            {
                TickElection(now.Elapsed);
            }
            else
            {
                CancelElection();
            }
        }

        CheckInvariants();
        return _effects;
    }

    // Election.

    /// <summary>
    /// Cancels the election when this member is no longer a voter, so that it follows a leader even with a lower
    /// ballot.
    /// </summary>
    private void CancelElection()
    {
        _phase = ProposerPhase.Idle;
        _deadline = null;
    }

    private void TickElection(TimeSpan now)
    {
        if (_phase == ProposerPhase.Preparing)
        {
            TickPreparation(now);
            return;
        }

        _deadline ??= _activeConfigurations.Voters() is [_] ? now : now + GetRandomTimeout();
        if (now >= _deadline)
        {
            StartProbe(now);
        }
    }

    /// <summary>
    /// Sends the heartbeats of phase 1, and probes again if no quorum is alive or its promises are overdue. The
    /// proposer never gives up before its own promise is durable, because the promise for a new ballot would only queue
    /// behind that write.
    /// </summary>
    private void TickPreparation(TimeSpan now)
    {
        if (_preparation.HasPromised(_self) && (now >= _deadline || now >= _holdsUntil))
        {
            _failedAttempts++;
            _promisesTimeout *= now >= _holdsUntil ? 2 : 1;
            StartProbe(now);
        }
        else if (now >= _heartbeatAt)
        {
            SendHeartbeat(now);
        }
    }

    /// <summary>Returns the timeouts to normal, because a leader exists.</summary>
    private void ResetTimeouts()
    {
        _failedAttempts = 0;
        _ballotsWithoutLeader = 0;
        _roundTrip = TimeSpan.Zero;
        _leaderRoundTrip = TimeSpan.Zero;
        _ownPromiseTime = TimeSpan.Zero;
        _ownPromiseAskedAt = null;
        _promisesTimeout = PromisesInElections * _options.ElectionTimeout;
    }

    /// <summary>Restarts the short timeout, in which a quorum must answer a ping. A ping needs no disk.</summary>
    private void AwaitQuorum(TimeSpan now) => _deadline = now + _roundTrip + _options.ElectionTimeout + BackOff();

    /// <summary>
    /// Restarts both timeouts. The long one allows for a quorum to write its promises, and takes the speed of the local
    /// disk as an estimate for the others.
    /// </summary>
    private void AwaitPromises(TimeSpan now)
    {
        _holdsUntil = now + _roundTrip + _promisesTimeout + (2 * _ownPromiseTime);
        AwaitQuorum(now);
    }

    private TimeSpan GetRandomTimeout() => _options.ElectionTimeout * (1 + _random.NextUnit());

    /// <summary>Returns a random exponential backoff, so that one of several competing proposers wins.</summary>
    private TimeSpan BackOff() =>
        _options.HeartbeatInterval * (0.5 + (_random.NextUnit() * (1 << Math.Min(_failedAttempts, 4))));

    private void StartProbe(TimeSpan now)
    {
        if (_phase != ProposerPhase.Probing)
        {
            _probes.Clear();
        }

        _phase = ProposerPhase.Probing;
        _isLeaderAlive = false;
        _deadline = now + (_options.ElectionTimeout / 2) + BackOff();
        _effects.SendTo(_activeConfigurations.Voters(), Role.Proposer, _probes.Next(now));
    }

    private void OnProbe(MemberId from, Probe m, Instant now)
    {
        var followsLeader =
            _phase == ProposerPhase.Leading
            || (from != _self && (_phase == ProposerPhase.Preparing || now.Elapsed < _followsUntil));
        _effects.Send(from, Role.Proposer, new ProbeAnswer(m.Number, !followsLeader, _highestRound));
    }

    private void OnProbeAnswer(MemberId from, ProbeAnswer m, Instant now)
    {
        _highestRound = Math.Max(_highestRound, m.Round);
        if (_phase != ProposerPhase.Probing || _probes.Add(from, m) is not { } sentAt)
        {
            return;
        }

        var grants = _probes.GetGrants(m.Number);
        if (_activeConfigurations.All(g => _rules.IsQuorum(g.Configuration.SetOf(grants).Count, g.Configuration)))
        {
            _roundTrip = now.Elapsed - sentAt;
            Prepare(now.Elapsed);
        }
    }

    private void Prepare(TimeSpan now)
    {
        _highestRound = _rules.NextRound(_highestRound, _promisedAtStart);
        _ballot = new Ballot(_highestRound, _self);
        _phase = ProposerPhase.Preparing;
        _preparation = new Preparation(_self, _activeConfigurations, _rules);
        _ownPromiseAskedAt ??= now;
        _holdsUntil = now + GetOwnPromiseTimeout();
        CountBallot(_ballot);

        // After a leader's crash the voters probe one heartbeat interval apart (OnPeerDown). Send the first heartbeat
        // after half an interval, so that the next voter hears of this election before it starts a competing one.
        _heartbeatAt = now + (_options.HeartbeatInterval / 2);
        AskNewVoters(now);
    }

    /// <summary>Returns how long the proposer holds off the other voters while it writes its own promise.</summary>
    /// <remarks>
    /// If all disks need longer than this time, each voter starts a higher ballot before the previous one can finish.
    /// So the time doubles with each ballot that has brought no leader, and includes the measured time of the last
    /// promise. The doubling has a limit, because a member whose disk has stalled blocks the election for that long.
    /// </remarks>
    private TimeSpan GetOwnPromiseTimeout() =>
        ((OwnPromiseInElections << Math.Min(_ballotsWithoutLeader, 3)) * _options.ElectionTimeout)
        + (2 * _ownPromiseTime);

    private void CountBallot(Ballot ballot)
    {
        if (ballot > _electionBallot)
        {
            _electionBallot = ballot;
            _ballotsWithoutLeader++;
        }
    }

    private void AskNewVoters(TimeSpan now)
    {
        var includePeers = !_rules.OwnPromiseFirst || (_preparation.HasPromised(_self) && _preparation.KnowsVoters);
        foreach (var voter in _preparation.Voters.Add(_self))
        {
            if ((voter == _self || includePeers) && _preparation.GetAskedAt(voter) is null)
            {
                SendPrepare(voter, now);
            }
        }
    }

    private void SendPrepare(MemberId voter, TimeSpan now)
    {
        // The local acceptor promises first and reports its chosen watermark. The other acceptors then omit the slots
        // through that watermark.
        var held = _preparation.Ask(voter, now);
        var isFirst = voter == _self && _rules.OwnPromiseFirst && held == _preparation.ChosenThrough;
        _effects.Send(voter, Role.Acceptor, new Prepare(_ballot, isFirst ? Slot.End : held));
    }

    /// <summary>Keeps the voters from starting another election while the promises are on the way.</summary>
    private void SendHeartbeat(TimeSpan now)
    {
        _heartbeatAt = now + _options.HeartbeatInterval;
        foreach (var voter in _preparation.Pending)
        {
            _effects.Send(voter, Role.Acceptor, new Ping(now, Role.Proposer));
        }

        _effects.SendTo(_preparation.Voters, Role.Acceptor, new Ping(now, Role.Proposer, IsOrdered: false));
        if (now < _holdsUntil)
        {
            _effects.SendTo(_preparation.Voters, Role.Acceptor, new Confirm(_ballot, 0, _preparation.ChosenThrough));
        }
    }

    /// <summary>Keeps the ballot while a quorum has written its promises, however long they travel.</summary>
    private void OnElectionConfirmed(MemberId from, Ballot ballot, TimeSpan now)
    {
        var isAsking = _phase == ProposerPhase.Preparing && _preparation.HasPromised(_self);
        if (isAsking && ballot == _ballot && _preparation.Confirm(from))
        {
            AwaitPromises(now);
        }
    }

    /// <summary>Keeps the ballot while a quorum is alive, although its promises wait for the disks.</summary>
    private void OnAlive(MemberId from, TimeSpan now)
    {
        if (_phase == ProposerPhase.Preparing && _preparation.Hear(from))
        {
            AwaitQuorum(now);
        }
    }

    private void OnPong(MemberId from, Pong m, Instant now)
    {
        _leadership?.OnPong(from, m, now, _effects);
        if (
            _phase == ProposerPhase.Preparing
            && !_preparation.HasPromised(from)
            && _preparation.GetAskedAt(from) < m.SentAt
        )
        {
            SendPrepare(from, now.Elapsed);
        }
    }

    private void OnPromise(MemberId from, Promise m, Instant now)
    {
        _highestRound = Math.Max(_highestRound, m.Ballot.Round);
        if (from == _self && _ownPromiseAskedAt is { } askedAt)
        {
            // Measure the local disk before checking whether the promise still counts. On a slow disk, each ballot may
            // be outbid before its promise is durable, and the proposer would never learn to wait longer.
            _ownPromiseTime = now.Elapsed - askedAt;
            _ownPromiseAskedAt = null;
        }

        if (!_rules.PromiseCounts(_ballot, _phase == ProposerPhase.Preparing, m.Ballot))
        {
            return;
        }

        var hadOwnPromise = _preparation.HasPromised(_self);
        _preparation.Add(from, m);
        if (!hadOwnPromise && _preparation.HasPromised(_self))
        {
            AwaitPromises(now.Elapsed);
        }

        if (_preparation.HasQuorum && _preparation.MayLead)
        {
            Lead(now);
        }
        else if (_preparation.HasQuorum)
        {
            Yield(now.Elapsed);
        }
        else
        {
            AskNewVoters(now.Elapsed);
        }
    }

    private void Lead(Instant now)
    {
        _phase = ProposerPhase.Leading;
        _deadline = null;
        _leadership = new Leadership(_self, _ballot, _options, _rules, _preparation, now);
        _leadership.Start(now, _roundTrip, _effects);
        ResetTimeouts();
    }

    /// <summary>
    /// Asks another voter to take over, because a pending membership change removes this member's vote. The proposer
    /// then waits a full timeout so that it does not keep preempting that voter.
    /// </summary>
    private void Yield(TimeSpan now)
    {
        _phase = ProposerPhase.Idle;
        _deadline = now + GetRandomTimeout();
        foreach (var successor in _preparation.Successors.Take(1))
        {
            _effects.Send(successor, Role.Proposer, new TakeOver(_ballot));
        }
    }

    private void OnLeaderSeen(Ballot ballot, TimeSpan roundTrip, Instant now)
    {
        _highestRound = Math.Max(_highestRound, ballot.Round);

        // While preparing a higher ballot, ignore the old leader, but only until _holdsUntil. The local acceptor drops
        // the Prepare if its disk is overloaded, and keeps reporting the old leader. Without the time limit, this
        // member would wait in phase 1 and follow no leader for as long as the overload lasts.
        var outbids = _phase == ProposerPhase.Preparing && ballot < _ballot && now.Elapsed < _holdsUntil;
        if (ballot < _leaderBallot || outbids)
        {
            return;
        }

        if (ballot > _ballot && _phase == ProposerPhase.Leading)
        {
            StepDown(now);
        }

        _leaderBallot = ballot;
        if (_phase == ProposerPhase.Leading || ballot == _ballot)
        {
            return;
        }

        // Another proposer completed phase 1, so follow it.
        ResetTimeouts();
        _isLeaderAlive = true;
        _leaderRoundTrip = roundTrip;
        _leaderSeenAt = now.Elapsed;
        Follow(now.Elapsed);
    }

    private void OnElectionSeen(Ballot ballot, TimeSpan now)
    {
        _highestRound = Math.Max(_highestRound, ballot.Round);
        if (ballot > _ballot && _phase != ProposerPhase.Leading)
        {
            CountBallot(ballot);
            Follow(now);
        }
    }

    private void Follow(TimeSpan now)
    {
        _phase = ProposerPhase.Idle;
        _followsUntil = now + _leaderRoundTrip + _options.ElectionTimeout;
        _deadline = now + _leaderRoundTrip + GetRandomTimeout();
    }

    /// <summary>
    /// Skips the election timeout if the leader's process has ended. The other voters probe in the order of their IDs,
    /// a heartbeat interval apart, so that they do not compete. A quorum that still hears the leader refuses them.
    /// </summary>
    private void OnPeerDown(MemberId peer, TimeSpan now)
    {
        if (_phase != ProposerPhase.Idle || Leader != peer)
        {
            return;
        }

        var rank = _activeConfigurations.Voters().Count(voter => voter != peer && voter < _self);
        _followsUntil = now;
        _deadline = now + (_options.HeartbeatInterval * (rank + PeerDownDelay));
    }

    private void OnRejected(Ballot asked, Ballot promised, Instant now)
    {
        _highestRound = Math.Max(_highestRound, promised.Round);
        if (asked != _ballot || promised <= _ballot)
        {
            return;
        }

        if (_phase == ProposerPhase.Leading)
        {
            StepDown(now);
        }
        else if (_phase == ProposerPhase.Preparing)
        {
            GiveUp(now.Elapsed);
        }
    }

    private void GiveUp(TimeSpan until)
    {
        _failedAttempts++;
        _phase = ProposerPhase.Idle;
        _deadline = until + BackOff();
    }

    /// <summary>
    /// Asks the best voter to take over. This member leads until it sees the higher ballot, so the cluster does not
    /// pause.
    /// </summary>
    private void HandOverToBest()
    {
        if (_leadership?.FindBestSuccessor() is { } successor)
        {
            _effects.Send(successor, Role.Proposer, new TakeOver(_ballot));
        }
    }

    /// <summary>
    /// Starts phase 1 without probing, because the request comes from the leader or from a member that won phase 1 but
    /// may not lead.
    /// </summary>
    private void OnTakeOver(Ballot ballot, Instant now)
    {
        _highestRound = Math.Max(_highestRound, ballot.Round);
        var isAhead = _phase == ProposerPhase.Leading || (_phase == ProposerPhase.Preparing && _ballot > ballot);
        if (isAhead || ballot < _leaderBallot || !_rules.MayLead(_activeConfigurations.IsVoterInAll(_self)))
        {
            return;
        }

        // A takeover skips the probe, which normally measures the round trip. Use the old leader's measurement, or
        // phase 1 could time out on a slow link before the first answer arrives.
        _roundTrip = _leaderRoundTrip > _roundTrip ? _leaderRoundTrip : _roundTrip;
        Prepare(now.Elapsed);
    }

    private void StepDown(Instant now)
    {
        _leadership!.Abandon(_effects);
        _leadership = null;
        _phase = ProposerPhase.Idle;
        _isLeaderAlive = false;
        _deadline = now.Elapsed + GetRandomTimeout();
    }

    // Client requests.

    private void OnPropose(MemberId from, Propose m, Instant now)
    {
        if (_leadership is not { } leadership)
        {
            _effects.Send(from, Role.Facade, new ProposeRejected(m.Batch, Rejection.NotLeader));
        }
        else
        {
            leadership.OnPropose(from, m, now, _effects);
        }
    }

    private void OnReadRequested(ReadRequested m)
    {
        if (_leadership is not { } leadership)
        {
            _effects.Send(m.Requester, Role.Facade, new ReadBarrierRejected(m.Number, Rejection.NotLeader));
        }
        else
        {
            leadership.OnReadRequested(m, _effects);
        }
    }

    private void OnReconfigure(MemberId from, Reconfigure m, Instant now)
    {
        var refusal = _leadership is { } leadership
            ? leadership.TryReconfigure(m.Next, now, _effects)
            : Rejection.NotLeader;
        if (refusal is not { } reason)
        {
            return;
        }

        if (reason == Rejection.NotLeader)
        {
            HandOverToBest();
        }

        _effects.Send(from, Role.Facade, new ReconfigureRejected(m.Number, reason));
    }

    private void CheckInvariants()
    {
        ThrowUnless(
            (_phase == ProposerPhase.Leading) == (_leadership is not null),
            "the proposer's phase does not match its leader state"
        );
        ThrowUnless(_leadership is null || _leadership.Ballot == _ballot, "the leader state belongs to an old ballot");
        ThrowUnless(_ballot == Ballot.None || _ballot.Member == _self, "the proposer uses another member's ballot");
        _leadership?.CheckInvariants();
    }
}
