using PaxosStore.Consensus;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Rules;

/// <summary>
/// Compares this member's log and state with those of the other members. Each member reports the checksum of its last
/// applied slot, and the receiver compares it with its own at that slot. A checksum includes the running hash of the
/// log, so one match covers all earlier slots. Members that are too far apart for that compare the lineages of their
/// logs. A member compares with every sender, because the member list of a member that differs may be wrong too.
/// Single-threaded, without side effects.
/// </summary>
/// <param name="self">This member.</param>
/// <param name="interval">The time between two reports.</param>
internal sealed class ChecksumLedger(MemberId self, TimeSpan interval)
{
    /// <summary>The number of recent slots whose checksums a member keeps.</summary>
    public const int Window = 16_384;

    // An idle member repeats its report less often.
    private const int IdleIntervals = 10;

    // A running voter answers within one interval, so a dispute that lasts this long has no judge.
    private const int DisputeIntervals = 50;

    // Invariant: holds the slots from _first through _last, each at its number modulo the window.
    private readonly UInt128[] _checksums = new UInt128[Window];
    private readonly Dictionary<MemberId, Peer> _peers = [];
    private Slot _first = Slot.End;
    private Slot _last;

    // A report of a later slot carries no lineage. It might lack a new leader's start, which the peer takes for a fork.
    private Slot _lineageThrough;

    // The last slot that this process replayed from its own disk. The member serves only after a match at or after this
    // slot, because a match with a peer that lags says nothing about the later slots.
    private Slot? _recovered;
    private (Slot Slot, TimeSpan At)? _lastReport;
    private bool _hasMatched;

    // A slot at which this member differs from a voter, while no quorum confirms this member. Suppose that one of three
    // voters is down, and that the other two differ. Neither can tell which is right. If both served, two linearizable
    // reads of one key would return different values. If both kept running, they would extend both logs together, and
    // expire leases that nobody can renew. So they serve nothing, and stop unless the third voter answers soon.
    private Slot? _disputedAt;
    private TimeSpan? _disputedSince;

    // The newest membership change, which this member's reports carry. A receiver that lacks the change stops as
    // corrupt (see Evaluate). A non-voting member reports none, so that it can never stop a voter.
    private (long Version, Slot Slot) _change;

    /// <summary>
    /// Whether this member may serve linearizable reads and writes: since its start it has matched a quorum of the
    /// voters or the leader, a quorum confirms it against each voter that differs, and it is not corrupt.
    /// </summary>
    public bool MayServe => _hasMatched && _disputedAt is null && CorruptSlot is null;

    /// <summary>
    /// A slot at which this member's log or state differs from a voter's, once no quorum can confirm it or none has
    /// done so in time. Null if there is none.
    /// </summary>
    public Slot? CorruptSlot { get; private set; }

    /// <summary>The lineage of this member's log, at least through the last slot recorded before it was set.</summary>
    public LogLineage Lineage
    {
        get;
        set
        {
            field = value;
            _lineageThrough = _last;
        }
    } = LogLineage.Empty;

    /// <summary>How long a voter waits for a quorum to confirm it against a voter that differs.</summary>
    public TimeSpan MaxDispute { get; set; } = interval * DisputeIntervals;

    /// <summary>
    /// The time of the next report, if <see cref="Tick"/> has nothing to do before it; otherwise zero.
    /// </summary>
    public TimeSpan IdleUntil =>
        IsIdle && !_peers.Values.Any(peer => peer.DiffersAt is not null)
            ? _lastReport!.Value.At + (interval * IdleIntervals)
            : TimeSpan.Zero;

    private bool IsIdle => MayServe && _lastReport?.Slot == _last;

    /// <summary>The reports to send. The caller clears the list.</summary>
    public List<Outgoing> Outbox { get; } = [];

    /// <summary>The members that were just found to differ from this one. The caller clears the list.</summary>
    public List<(MemberId Member, Slot Slot)> Differences { get; } = [];

    /// <summary>The voters that were just found to differ from a quorum. The caller clears the list.</summary>
    public List<MemberId> CorruptPeers { get; } = [];

    /// <summary>Records the log and the state after an applied slot or a snapshot.</summary>
    public void Record(Slot slot, LogHash log, UInt128 state)
    {
        _first = slot == _last.Next && _first != Slot.End ? Slot.Max(_first, slot + (1 - Window)) : slot;
        _last = slot;
        _checksums[slot.Number % Window] = state ^ log.Bits;
        foreach (var (id, peer) in _peers)
        {
            if (peer.Ahead is { } report && report.Slot <= slot)
            {
                peer.Ahead = null;
                Compare(id, peer, report);
            }
        }
    }

    public void OnReport(MemberId from, StateChecksum report)
    {
        if (!_peers.TryGetValue(from, out var peer))
        {
            _peers[from] = peer = new Peer();
        }

        if (report.Version > peer.Change.Version)
        {
            peer.Change = (report.Version, report.VersionSlot);
        }

        var common = Slot.Min(report.Slot, _last);
        if ((Lineage.FindFork(report.Lineage, common) ?? (report.HasForked ? common : null)) is { } fork)
        {
            if (OnDifference(from, peer, fork))
            {
                Send(from, _last);
            }
        }
        else if (report.Slot <= _last)
        {
            Compare(from, peer, report);
        }
        else if (peer.Ahead is null || report.Slot < peer.Ahead.Slot)
        {
            // The report is ahead of this member, so Record compares it later. Keep the lowest such report: if each
            // newer one replaced it, a member that always lags a little would never compare any.
            peer.Ahead = report;
        }

        if (report.WantsReply)
        {
            Send(from, _last);
        }
    }

    /// <summary>Returns whether a peer's log or state is known to differ from this member's.</summary>
    public bool DiffersFrom(MemberId peer) => _peers.GetValueOrDefault(peer)?.DiffersAt is not null;

    /// <summary>Asks a peer for a comparison at once.</summary>
    public void Ask(MemberId peer) => Send(peer, _last, wantsReply: true);

    /// <summary>Tells a peer that this member's log differs from the cluster's, so that it raises the alarm.</summary>
    public void ReportFork(MemberId to) => Send(to, _last, hasForked: true);

    /// <summary>Takes a proof that this member's log differs from the cluster's, which its peers may lack.</summary>
    public void OnFork(Slot slot, Configuration members)
    {
        if (CorruptSlot is not null)
        {
            return;
        }

        CorruptSlot = slot;
        foreach (var peer in members.Voters.Union(_peers.Keys).Where(id => id != self))
        {
            ReportFork(peer);
        }
    }

    /// <summary>Sends the reports that are due. Call it first when the member has replayed its journal.</summary>
    public void Tick(TimeSpan now, EffectiveConfiguration newest)
    {
        var members = newest.Configuration;
        _change = members.IsVoter(self) ? (members.Version, newest.From - members.Alpha) : default;
        _recovered ??= _last;
        var unjudged = members.IsVoter(self) ? _disputedAt ?? FindUnjudged(members) : null;
        _disputedSince = unjudged is null ? null : _disputedSince ?? now;
        if (now - _disputedSince >= MaxDispute)
        {
            CorruptSlot ??= unjudged;
        }

        if (now - _lastReport?.At < interval * (IsIdle ? IdleIntervals : 1))
        {
            return;
        }

        _lastReport = (_last, now);
        foreach (var member in members.IsVoter(self) ? members.MemberIds : members.Voters)
        {
            if (member != self)
            {
                Send(member, _last, wantsReply: !MayServe);
            }
        }
    }

    /// <summary>Updates <see cref="MayServe"/>, <see cref="CorruptSlot"/> and <see cref="CorruptPeers"/>.</summary>
    public void Evaluate(Configuration members, MemberId? leader)
    {
        if (!_hasMatched && _recovered is { } recovered)
        {
            _hasMatched = QuorumMatches(members, recovered) || (leader is { } id && Matches(id, recovered));
        }

        var differing = 0;
        _disputedAt = null;
        foreach (var (id, peer) in _peers)
        {
            // The peer has a membership change in a slot where this member has applied something else, so their logs
            // differ. Counting voters, as below, would miss that: a disk image from when this member was the only voter
            // lists no other voter that could disagree with it.
            if (peer.Change.Version > members.Version && peer.Change.Slot <= _last)
            {
                OnFork(peer.Change.Slot, members);
            }

            if (peer.DiffersAt is not { } slot || !members.IsVoter(id))
            {
                continue;
            }

            if (++differing > members.Voters.Length - members.QuorumSize)
            {
                CorruptSlot ??= slot;
            }

            if (!QuorumMatches(members, slot))
            {
                _disputedAt = slot;
            }
            else if (!peer.IsCorrupt)
            {
                peer.IsCorrupt = true;
                CorruptPeers.Add(id);
            }
        }
    }

    /// <summary>
    /// Returns a slot at which a voter differs, if no quorum has matched this member since it found that. An older match
    /// can't end the dispute: a voter may have matched one side, gone back to an old copy, and matched the other.
    /// </summary>
    private Slot? FindUnjudged(Configuration members)
    {
        var judges = members.Voters.Count(id => id == self || _peers.GetValueOrDefault(id)?.HasMatchedLately == true);
        return judges >= members.QuorumSize
            ? null
            : members.Voters.Select(id => _peers.GetValueOrDefault(id)?.DiffersAt).FirstOrDefault(at => at is not null);
    }

    private bool QuorumMatches(Configuration members, Slot through) =>
        members.Voters.Count(voter => voter == self || Matches(voter, through)) >= members.QuorumSize;

    private bool Matches(MemberId member, Slot through) =>
        _peers.TryGetValue(member, out var peer) && peer.DiffersAt is null && peer.MatchedAt >= through;

    private void Compare(MemberId id, Peer peer, StateChecksum report)
    {
        if (report.Slot < _first)
        {
            return;
        }

        if (report.Checksum == _checksums[report.Slot.Number % Window])
        {
            peer.OnMatch(report.Slot);
            return;
        }

        // Reply at once with the checksum of the same slot, so that the peer sees the difference too. Otherwise it
        // would go on appending this cluster's values to a log that has diverged.
        if (OnDifference(id, peer, report.Slot) || report.WantsReply)
        {
            Send(id, report.Slot);
        }
    }

    /// <summary>Notes that a peer differs, and returns whether that is news.</summary>
    private bool OnDifference(MemberId id, Peer peer, Slot slot)
    {
        if (peer.DiffersAt is not null)
        {
            return false;
        }

        foreach (var other in _peers.Values)
        {
            other.HasMatchedLately = false;
        }

        peer.DiffersAt = slot;
        Differences.Add((id, slot));
        return true;
    }

    private void Send(MemberId to, Slot slot, bool wantsReply = false, bool hasForked = false)
    {
        var report = new StateChecksum(slot, _checksums[slot.Number % Window], wantsReply)
        {
            Version = _change.Version,
            VersionSlot = _change.Slot,
            Lineage = Matches(to, _first) || slot > _lineageThrough ? LogLineage.Empty : Lineage,
            HasForked = hasForked,
        };
        Outbox.Add(new Outgoing(to, Role.Learner, report));
    }

    private sealed class Peer
    {
        /// <summary>A report for a slot that this member has not applied yet.</summary>
        public StateChecksum? Ahead { get; set; }

        /// <summary>The newest membership change that the peer has reported.</summary>
        public (long Version, Slot Slot) Change { get; set; }

        public Slot? MatchedAt { get; private set; }

        /// <summary>Whether the peer has matched since this member last found a difference from anybody.</summary>
        public bool HasMatchedLately { get; set; }

        public Slot? DiffersAt { get; set; }

        public bool IsCorrupt { get; set; }

        /// <summary>Only a match at or after a difference ends it: a snapshot has replaced one of the states.</summary>
        public void OnMatch(Slot slot)
        {
            MatchedAt = Slot.Max(MatchedAt ?? slot, slot);
            if (slot >= DiffersAt)
            {
                DiffersAt = null;
                IsCorrupt = false;
            }

            HasMatchedLately = DiffersAt is null;
        }
    }
}
