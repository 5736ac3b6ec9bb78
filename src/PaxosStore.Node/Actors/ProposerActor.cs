using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Drives <see cref="Roles.Proposer"/>. On the leader, it also advances the log time so that key leases
/// expire.
/// </summary>
internal sealed class ProposerActor : UntypedActor
{
    private static readonly TimeSpan ContactResolution = TimeSpan.FromMilliseconds(20);

    private readonly MemberContext _context;
    private readonly Roles _roles;
    private readonly IActorRef _facade;
    private readonly ILogger _log;
    private readonly LogTimeTrigger _logTimeTrigger = new();
    private readonly ITimer _deadlineTimer;
    private MemberId? _leader;
    private ProposerPhase _phase;
    private bool _isLagging;

    // The time for which _deadlineTimer is set. Only an earlier deadline moves it; a later one is set after it fires.
    private TimeSpan _tickDeadline = TimeSpan.MaxValue;

    public ProposerActor(MemberContext context, Roles roles, IActorRef facade, ILogger log)
    {
        _context = context;
        _roles = roles;
        _facade = facade;
        _log = log;
        _deadlineTimer = context.CreateTickTimer(Self);
        Proposer.MayPromote = member => Promotion.FindObstacle(context.View, context.Newest, member) is null;
    }

    private Proposer Proposer => _roles.Proposer;

    protected override void PostStop() => _deadlineTimer.Dispose();

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case PeerMessage m when _context.Routes.Accepts(m):
                var now = _context.Now;
                Dispatch(_roles.Step(Role.Proposer, m.From, m.Message, now), now);
                break;
            case Tick:
                OnTick();
                break;
        }
    }

    private void OnTick()
    {
        var now = _context.Now;
        _tickDeadline = TimeSpan.MaxValue;

        // A standby at another site may have taken over while this voter was down, and an election here would then
        // cause a split brain. So a voter that has seen no leader since its start skips its ticks, which begin
        // elections, until the standby has answered. It still votes for others that need not wait.
        var awaitsStandby = _context.Facts.Value is { HasHadLeader: false, AwaitedStandbys.IsEmpty: false };
        if (awaitsStandby && _phase != ProposerPhase.Preparing)
        {
            return;
        }

        Dispatch(_roles.Tick(Role.Proposer, now), now);
        var (view, appliedAt, _) = _context.Applied.Value;
        if (_logTimeTrigger.IsDue(Proposer.Chosen, view, appliedAt, now.Elapsed))
        {
            Dispatch(_roles.Step(Role.Proposer, _context.Self, new Propose(0, []), now), now);
        }
    }

    private void Dispatch(RoleOutput output, Instant now)
    {
        _context.Routes.Send(output.MessagesToSend);

        // Pass the time of the step, not the current time. GetTickDeadline omits a batch deadline that has passed, so a
        // batch that became due just after the step would wait for the next regular tick.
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
            else if (_phase == ProposerPhase.Leading && !_context.Facts.Value.IsStopping)
            {
                _log.SteppedDown(Proposer.Ballot.Round);
            }

            _phase = Proposer.Phase;
        }

        var contact = _phase == ProposerPhase.Leading ? _context.Elapsed : Proposer.LeaderSeenAt;
        if (contact - _context.Facts.Value.LeaderContactAt >= ContactResolution)
        {
            PublishContact(contact!.Value);
        }

        if (Proposer.Leader == _leader)
        {
            return;
        }

        _leader = Proposer.Leader;
        _context.Facts.Update(facts => facts with { Leader = _leader?.Value ?? 0, HasHadLeader = true });
        if (_leader is not null)
        {
            _context.Metrics.LeaderChanges.Add(1);
        }

        if (_leader is { } leader && leader != _context.Self)
        {
            _log.Following(leader.ToString());
        }
        else if (_leader is null && !_context.Facts.Value.IsStopping)
        {
            _log.NoLeader();
        }

        _facade.Tell(new LeaderChange(_leader), ActorRefs.NoSender);
    }

    private void PublishContact(TimeSpan at) => _context.Facts.Update(facts => facts with { LeaderContactAt = at });

    private void TickAt(TimeSpan time)
    {
        _tickDeadline = time;
        var wait = Math.Max(1, Math.Ceiling((time - _context.Elapsed).TotalMilliseconds));
        _deadlineTimer.Change(TimeSpan.FromMilliseconds(wait), Timeout.InfiniteTimeSpan);
    }
}
