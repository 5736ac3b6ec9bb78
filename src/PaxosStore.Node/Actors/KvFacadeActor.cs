using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules.Requests;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>
/// The facade of a member as an actor: takes the requests of the APIs, talks to the leader, and completes requests once
/// they are applied. <see cref="RequestTracker"/> and <see cref="ChangeTracker"/> make the decisions.
/// </summary>
internal sealed class KvFacadeActor : UntypedActor
{
    private readonly MemberContext _context;
    private readonly PaxosKvStore _store;
    private readonly HistoryWorker? _history;
    private readonly RepairWorker? _repair;
    private readonly RequestTracker _requests;
    private readonly ChangeTracker _changes;
    private MemberId? _leader;
    private bool _mayServe;

    public KvFacadeActor(MemberContext context, PaxosKvStore store, HistoryWorker? history, RepairWorker? repair)
    {
        _context = context;
        _store = store;
        _history = history;
        _repair = repair;
        _requests = new RequestTracker(
            context.View,
            context.Settings.RequestTimeout,
            context.Settings.ElectionTimeout,
            MemberIdentity.CreateRandomId
        );
        _changes = new ChangeTracker(
            context.Settings.RequestTimeout,
            context.Settings.ElectionTimeout / 4,
            (long)(MemberIdentity.CreateRandomId() >> 2)
        );
    }

    protected override void PostStop()
    {
        _requests.Stop();
        _changes.Stop();
    }

    protected override void OnReceive(object message)
    {
        var now = _context.Elapsed;
        _requests.RefusesData = _context.Facts.Value.QuorumDiskLevel >= DiskLevel.RefusesData;
        switch (message)
        {
            case Submitted:
                _store.ResetSignal();
                break;
            case AppliedBatch m:
                _requests.OnApplied(m.View, m.Commands, now);
                break;
            case StateInstalled m:
                _requests.OnInstalled(m.View, now);
                break;
            case ConfigurationDecided m:
                _changes.OnDecided(m);
                break;
            case PeerMessage { Message: ReconfigureRejected rejected } m when _context.Routes.Accepts(m):
                _changes.Step(rejected);
                break;
            case PeerMessage { Message: HandOverRejected rejected }:
                RecordRejection(rejected.To, now);
                break;
            case PeerMessage { Message: HistoryRequest or HistoryPiece } m
                when _context.Routes.Accepts(m) && _context.IsMember(m.From):
                _history?.Post(m.From, m.Message);
                break;
            case PeerMessage { Message: ValueRequest or ValueReply } m
                when _context.Routes.Accepts(m) && _context.IsMember(m.From):
                _repair?.Post(m.From, m.Message);
                break;
            case PeerMessage m when _context.Routes.Accepts(m):
                _requests.Step(m.Message, now);
                break;
            case LeaderChange m:
                _leader = m.Leader;
                UpdateLeader(now);
                break;
            case ServingChange m:
                _mayServe = m.MayServe;
                UpdateLeader(now);
                break;
            case Tick:
                _requests.Tick(now);
                _changes.Tick(now, _context.Newest);
                break;
        }

        Drain(now);
        _requests.Flush(now);
        Send(_requests.Outbox);
        Send(_changes.Outbox);
    }

    /// <summary>Hides the leader while this member's log may differ from the others'. Requests then wait.</summary>
    private void UpdateLeader(TimeSpan now)
    {
        var leader = _mayServe ? _leader : null;
        _requests.Self = _context.Self;
        _requests.OnLeaderChanged(leader, now);
        _changes.OnLeaderChanged(leader, now);
    }

    private void RecordRejection(MemberId successor, TimeSpan now) =>
        _context.Facts.Update(facts => facts.WithPeer(successor, peer => peer with { HandOverRejectedAt = now }));

    private void Send(List<Outgoing> outbox)
    {
        _context.Routes.Send(outbox);
        outbox.Clear();
    }

    private void Drain(TimeSpan now)
    {
        // Other threads refill the channel while this loop drains it. Without the limit, the actor might never get to
        // send these writes or to handle its other messages.
        for (var i = 0; i < PaxosKvStore.MaxPendingRequests && _store.Writes.TryRead(out var write); i++)
        {
            _requests.Write(write, now);
        }

        if (_requests.PendingReads < PaxosKvStore.MaxPendingRequests && _store.TakeRead() is { } read)
        {
            _requests.Read(read, now);
        }

        while (_store.Changes.TryRead(out var change))
        {
            _changes.Add(change, now);
        }
    }
}
