namespace PaxosStore.Consensus;

/// <summary>
/// The timers of phase 1. Unlike a <see cref="Preparation"/>, they outlast a ballot: if the disks or links were too
/// slow for one ballot, the next ballot must wait longer, or it would fail in the same way.
/// </summary>
internal sealed class PreparationTimers(PaxosOptions options)
{
    // The initial waits of phase 1, in election timeouts: for this member's own promise, and then for the promises of a
    // quorum. The first is short, because a proposer with a stalled disk holds off voters that could win. The second is
    // long, because a new ballot would need the same slow disks again.
    private const int OwnPromiseInElections = 2;
    private const int PromisesInElections = 16;

    // These values stretch the waits on slow disks: the time that the local acceptor took for its last promise, and the
    // wait for a quorum's promises, which doubles whenever it expires.
    private TimeSpan _ownPromiseTime;
    private TimeSpan? _ownPromiseAskedAt;
    private TimeSpan _promisesTimeout = PromisesInElections * options.ElectionTimeout;

    // The highest ballot that any member is known to have started, and the number of ballots since the last leader.
    // Many ballots without a leader suggest that all disks are slow, so GetOwnPromiseTimeout grows with that number.
    private Ballot _electionBallot;
    private int _ballotsWithoutLeader;

    // The ends of the short wait for a sign of life from a quorum, and of the current wait for a disk.
    private TimeSpan _quorumDeadline;
    private TimeSpan _diskDeadline;

    /// <summary>Gets or sets the round trip of the successful probe, which stretches the waits on slow links.</summary>
    public TimeSpan RoundTrip { get; set; }

    /// <summary>Gets the time of the next heartbeat.</summary>
    public TimeSpan HeartbeatAt { get; private set; }

    /// <summary>Starts the timers for a new ballot of this member.</summary>
    public void AwaitOwnPromise(Ballot ballot, TimeSpan now)
    {
        _ownPromiseAskedAt ??= now;
        _diskDeadline = now + GetOwnPromiseTimeout();
        CountBallot(ballot);

        // After a leader's crash the voters probe one heartbeat interval apart (ProbeTimer). Send the first heartbeat
        // after half an interval, so that the next voter hears of this election before it starts a competing one.
        HeartbeatAt = now + (options.HeartbeatInterval / 2);
    }

    /// <summary>Measures how long the local acceptor took for its promise.</summary>
    public void OnOwnPromise(TimeSpan now)
    {
        if (_ownPromiseAskedAt is { } askedAt)
        {
            _ownPromiseTime = now - askedAt;
            _ownPromiseAskedAt = null;
        }
    }

    /// <summary>Restarts the short timeout, in which a quorum must answer a ping. A ping needs no disk.</summary>
    public void AwaitQuorum(TimeSpan now, TimeSpan backOff) =>
        _quorumDeadline = now + RoundTrip + options.ElectionTimeout + backOff;

    /// <summary>
    /// Restarts both timeouts. The long one allows for a quorum to write its promises, and takes the speed of the local
    /// disk as an estimate for the others.
    /// </summary>
    public void AwaitPromises(TimeSpan now, TimeSpan backOff)
    {
        _diskDeadline = now + RoundTrip + _promisesTimeout + (2 * _ownPromiseTime);
        AwaitQuorum(now, backOff);
    }

    public void OnHeartbeatSent(TimeSpan now) => HeartbeatAt = now + options.HeartbeatInterval;

    /// <summary>
    /// Returns whether the proposer may still keep the other voters from starting an election. Without this limit, one
    /// proposer with a stalled disk would block all elections.
    /// </summary>
    public bool HoldsOffVoters(TimeSpan now) => now < _diskDeadline;

    /// <summary>Returns whether one of the timeouts of <see cref="AwaitPromises"/> has expired.</summary>
    public bool HasExpired(TimeSpan now) => now >= _quorumDeadline || now >= _diskDeadline;

    /// <summary>Doubles the next wait for the promises, if the disks were too slow for this one.</summary>
    public void OnExpired(TimeSpan now) => _promisesTimeout *= now >= _diskDeadline ? 2 : 1;

    /// <summary>Records a ballot that any member has started.</summary>
    public void CountBallot(Ballot ballot)
    {
        if (ballot > _electionBallot)
        {
            _electionBallot = ballot;
            _ballotsWithoutLeader++;
        }
    }

    /// <summary>Shortens the waits once a leader exists, so that the next failover is fast again.</summary>
    public void ResetTimeouts()
    {
        _ballotsWithoutLeader = 0;
        RoundTrip = TimeSpan.Zero;
        _ownPromiseTime = TimeSpan.Zero;
        _ownPromiseAskedAt = null;
        _promisesTimeout = PromisesInElections * options.ElectionTimeout;
    }

    /// <summary>Returns how long the proposer holds off the other voters while it writes its own promise.</summary>
    /// <remarks>
    /// If all disks need longer than this time, each voter starts a higher ballot before the previous one can finish.
    /// So the time doubles with each ballot that has brought no leader, and includes the measured time of the last
    /// promise. The doubling has a limit, because a member whose disk has stalled blocks the election for that long.
    /// </remarks>
    private TimeSpan GetOwnPromiseTimeout() =>
        ((OwnPromiseInElections << Math.Min(_ballotsWithoutLeader, 3)) * options.ElectionTimeout)
        + (2 * _ownPromiseTime);
}
