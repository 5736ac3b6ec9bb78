using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>The known leader has changed. A null value means that there is no leader.</summary>
internal sealed record LeaderChange(NodeId? Leader) : INoSerializationVerificationNeeded;

/// <summary>
/// Drives the proposer of a <see cref="Replica"/>. On the leader, it also advances the log time so that key leases
/// expire.
/// </summary>
internal sealed class ProposerActor : UntypedActor
{
    private readonly NodeContext _node;
    private readonly Replica _replica;
    private readonly NodeProgress _progress;
    private readonly IActorRef _facade;
    private readonly ILogger _log;
    private readonly LogTimeTrigger _logTimeTrigger = new();
    private readonly ITimer _deadlineTimer;
    private NodeId? _leader;
    private ProposerPhase _phase;
    private bool _isLagging;

    // The time of the next extra tick. Later deadlines are scheduled when it arrives.
    private TimeSpan _tickDeadline = TimeSpan.MaxValue;

    public ProposerActor(NodeContext node, Replica replica, NodeProgress progress, IActorRef facade, ILogger log)
    {
        _node = node;
        _replica = replica;
        _progress = progress;
        _facade = facade;
        _log = log;
        _deadlineTimer = node.CreateTickTimer(Self);
    }

    private Proposer Proposer => _replica.Proposer;

    protected override void PreStart() => Self.Tell(Tick.Instance);

    protected override void PostStop() => _deadlineTimer.Dispose();

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case PeerMessage m when _node.Routes.Accepts(m):
                var now = _node.Now;
                Dispatch(_replica.Step(Role.Proposer, m.From, m.Message, now), now);
                break;
            case Tick:
                OnTick();
                break;
        }
    }

    private void OnTick()
    {
        var now = _node.Now;
        _tickDeadline = TimeSpan.MaxValue;
        Dispatch(_replica.Tick(Role.Proposer, now), now);
        var (view, appliedAt) = _progress.Applied;
        if (_logTimeTrigger.IsDue(Proposer.Chosen, view, appliedAt, now.Elapsed))
        {
            Dispatch(_replica.Step(Role.Proposer, _node.Self, new Propose(0, []), now), now);
        }
    }

    private void Dispatch(ReplicaOutput output, Instant now)
    {
        _node.Routes.Send(output.MessagesToSend);

        // A new reading of the clock would miss a deadline that has passed since the step.
        if (Proposer.GetTickDeadline(now) is { } deadline && deadline < _tickDeadline)
        {
            TickAt(deadline);
        }

        if (Proposer.IsLagging && !_isLagging)
        {
            _log.LeaderLags();
        }

        _isLagging = Proposer.IsLagging;
        if (Proposer.Phase != _phase)
        {
            if (Proposer.Phase == ProposerPhase.Leading)
            {
                _log.Leading(Proposer.Ballot.Round);
            }
            else if (_phase == ProposerPhase.Leading && !_node.Status.IsStopping)
            {
                _log.SteppedDown(Proposer.Ballot.Round);
            }

            _phase = Proposer.Phase;
        }

        var contact = _phase == ProposerPhase.Leading ? _node.Elapsed : Proposer.LeaderSeenAt;
        if (contact > _progress.LeaderContactAt)
        {
            _progress.LeaderContactAt = contact.Value;
        }

        if (Proposer.Leader == _leader)
        {
            return;
        }

        _leader = Proposer.Leader;
        _progress.Leader = _leader?.Value ?? 0;
        if (_leader is not null)
        {
            _node.Metrics.LeaderChanges.Add(1);
        }

        if (_leader is { } leader && leader != _node.Self)
        {
            _log.Following(leader.ToString());
        }
        else if (_leader is null && !_node.Status.IsStopping)
        {
            _log.NoLeader();
        }

        _facade.Tell(new LeaderChange(_leader), ActorRefs.NoSender);
    }

    private void TickAt(TimeSpan time)
    {
        _tickDeadline = time;
        var wait = Math.Max(1, Math.Ceiling((time - _node.Elapsed).TotalMilliseconds));
        _deadlineTimer.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
    }
}
