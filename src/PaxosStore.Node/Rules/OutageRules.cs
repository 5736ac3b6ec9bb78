using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Facts;

namespace PaxosStore.Node.Rules;

/// <summary>
/// Decides when a member is out of service: it gets no work done, and other members can. The APIs then send its clients
/// away. The member keeps voting, and returns by itself.
/// </summary>
/// <remarks>
/// Client libraries leave a member only when it fails them. Without this rule:
/// <list type="number">
/// <item>Another program fills the disk of a follower, which stops applying the log.</item>
/// <item>The follower still hears its leader, and keeps its connections.</item>
/// <item>Its watches get no events and its lease renewals get no answers, although the cluster is healthy.</item>
/// </list>
/// The rule compares the member with its peers, and never looks at a disk or a queue. So one long command, or slow or
/// full disks everywhere, take no member out of service, and the member that has applied the most never lags.
/// </remarks>
/// <param name="member">The member's facts.</param>
/// <param name="requestTimeout">The lag at which the member's requests fail even if it makes progress.</param>
/// <param name="log">The log.</param>
internal sealed class OutageRules(MemberFacts member, TimeSpan requestTimeout, ILogger log)
{
    // The number of waiting repairs from which reads of damaged values are slow.
    private const int RepairBacklog = 1000;

    private readonly LagMeter _behindLog = new();
    private readonly LagMeter _behindBest = new();
    private readonly LagMeter _behindHalf = new();
    private readonly Dictionary<MemberId, TimeSpan> _downAt = [];
    private readonly HashSet<MemberId> _absentAtStart = [];
    private readonly List<long> _peerSlots = [];
    private TimeSpan _tickedAt;
    private long _applied;

    // The time for which the process has run. The following fields and the lag behind the peers use this clock.
    private TimeSpan _runTime;
    private TimeSpan _appliedAt;
    private TimeSpan _connectedAt;
    private TimeSpan _readableAt;

    /// <summary>
    /// Gets how long trouble must last. Clients renew a lease after a third of its time, so a lease of five seconds
    /// outlasts this time and the second between two statuses. It does not grow with the election timeout, because
    /// leases do not either.
    /// </summary>
    public TimeSpan GracePeriod { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Gets the facts after the last tick.</summary>
    public ServiceFacts Facts { get; private set; } = new();

    /// <summary>Notes that the connection to a peer has ended, and that a new one has failed.</summary>
    public void OnPeerDown(MemberId peer, TimeSpan now)
    {
        // A process that ends closes its connections at once. A peer that fell silent first may well be alive:
        // 1. A firewall begins to reject this member's packets, or its route disappears.
        // 2. Open connections get no error. The member closes them after six seconds of silence.
        // 3. New connections fail at once, as if the peers had stopped.
        // 4. If the member believed that, it would take its clients back, while the majority serves without it.
        if (now - member.GetPeer(peer).HeardAt > 2 * GracePeriod)
        {
            return;
        }

        foreach (var former in _downAt.Keys.Except(member.Newest.MemberIds).ToList())
        {
            _downAt.Remove(former);
        }

        _downAt[peer] = now;
    }

    /// <summary>
    /// Notes that a peer's address no longer refuses connections, but is silent. The peer may have started again on
    /// the other side of a partition.
    /// </summary>
    public void OnPeerSilent(MemberId peer)
    {
        _downAt.Remove(peer);
        _absentAtStart.Remove(peer);
    }

    /// <summary>
    /// Notes that no process listens at a peer's address. Only a starting member relies on that, because it has no
    /// connections whose end it could see.
    /// </summary>
    public void OnPeerAbsent(MemberId peer)
    {
        if (!member.HasCaughtUp)
        {
            _absentAtStart.Add(peer);
        }
    }

    /// <summary>Judges the member again. Returns true if it has just gone out of service.</summary>
    public bool Tick(TimeSpan now)
    {
        // A paused process, or a whole paused host, has had no chance to work. It gets that chance after the pause.
        _runTime += TimeSpan.FromTicks(Math.Min((now - _tickedAt).Ticks, GracePeriod.Ticks / 2));
        _tickedAt = now;
        var before = Facts.Outage;

        _connectedAt = (member.HasStarted || member.HasCaughtUp) && IsPartitioned(now) ? _connectedAt : _runTime;

        // Requests wait for a starting member while it catches up, and gRPC's balancers skip it.
        if (member.HasCaughtUp)
        {
            Observe(now);
        }
        else
        {
            _readableAt = _runTime;
        }

        var outage = Decide();
        if (outage != before || _behindLog.BehindSince != Facts.BehindSince)
        {
            Facts = new ServiceFacts(outage, _behindLog.BehindSince);
        }

        if (outage != before)
        {
            LogChange(outage);
        }

        return before == Outage.None && outage != Outage.None;
    }

    private void Observe(TimeSpan now)
    {
        var applied = member.Applied.View.AppliedSlot;
        _appliedAt = applied > _applied ? _runTime : _appliedAt;
        _applied = applied;

        ListServingPeers();
        var best = _peerSlots is [.., var highest] ? highest : 0;
        _behindLog.Record(Math.Max(best, member.Applied.ChosenSlot), applied, now);
        _behindBest.Record(best, applied, _runTime);
        _behindHalf.Record(_peerSlots.Count > 0 ? _peerSlots[(_peerSlots.Count - 1) / 2] : 0, applied, _runTime);

        _readableAt = member.PendingRepairs >= RepairBacklog && _peerSlots.Count > 0 ? _readableAt : _runTime;
    }

    private Outage Decide()
    {
        if (_runTime - _connectedAt >= GracePeriod)
        {
            return Outage.Partitioned;
        }

        if (_runTime - _readableAt >= GracePeriod)
        {
            return Outage.Repairing;
        }

        // One fast peer is no reason to call a member stuck: after a long command, all clients would move to the member
        // that has finished first. A member that is slow but advances keeps its clients until their requests would time
        // out. It returns only when it is close to its peers, or clients would come and go with every slot.
        var isStuck = _runTime - _appliedAt >= GracePeriod && _runTime - _behindHalf.BehindSince >= GracePeriod;
        var maxLag = Facts.Outage == Outage.None ? requestTimeout : GracePeriod / 2;
        var isPeerAhead = _peerSlots is [.., var best] && best > _applied;
        return isPeerAhead && (isStuck || _runTime - _behindBest.BehindSince >= maxLag) ? Outage.Lagging : Outage.None;
    }

    /// <summary>Lists the applied slots of the other voters that could take this member's clients, in order.</summary>
    private void ListServingPeers()
    {
        _peerSlots.Clear();
        foreach (var voter in member.Newest.Voters)
        {
            if (
                FindLivePeer(voter) is { IsUnreachable: false, Last.Status: var status }
                && status is { LeaderId: not 0, Outage: Outage.None, Storage.PendingRepairs: < RepairBacklog }
            )
            {
                _peerSlots.Add(status.AppliedSlot);
            }
        }

        _peerSlots.Sort();
    }

    /// <summary>
    /// Returns whether a peer names a leader that answers it. A follower names a silent leader until its election
    /// timeout, so with a long one, two followers would each take the other for a part of a serving majority.
    /// </summary>
    private static bool ReachesLeader(MemberStatus status) =>
        status.LeaderId != 0 && !status.Links.Any(link => link.Peer == status.LeaderId && link.State != LinkState.Up);

    /// <summary>
    /// Returns whether the member lacks a leader while a quorum of the others may have one. A voter that is silent may
    /// be on the other side of a partition, whatever its last status said. One that has stopped, or that keeps
    /// reporting that it reaches no leader either, serves nobody.
    /// </summary>
    private bool IsPartitioned(TimeSpan now)
    {
        if (member.Leader is { } leader && !member.GetPeer(leader).IsUnreachable)
        {
            return false;
        }

        var mayServe = member.Newest.Voters.Count(voter =>
            FindLivePeer(voter) is { } peer
            && (peer.FindStatus(now, GracePeriod) is { } status ? ReachesLeader(status) : !StartsLater(voter, now))
        );
        return mayServe >= member.Newest.QuorumSize;
    }

    /// <summary>
    /// Returns whether this member starts, and a peer has not come as far. The members of a cluster that restarts then
    /// hold their requests for each other.
    /// </summary>
    private bool StartsLater(MemberId id, TimeSpan now) =>
        !member.HasCaughtUp
        && member.GetPeer(id) is var peer
        && (peer.HasStranger(now, GracePeriod) || (peer.HeardAt is null && _absentAtStart.Contains(id)));

    /// <summary>Returns null for this member, and for a peer whose process is known to have ended.</summary>
    private PeerFacts? FindLivePeer(MemberId id)
    {
        // The last message of a peer can be handled after the news of its end.
        var peer = member.GetPeer(id);
        var isDown = _downAt.TryGetValue(id, out var downAt) && !(peer.HeardAt > downAt + (GracePeriod / 2));
        return id == member.Self || isDown ? null : peer;
    }

    private void LogChange(Outage outage)
    {
        if (outage.Describe() is { } description)
        {
            log.OutOfService(description);
        }
        else
        {
            log.InService();
        }
    }
}
