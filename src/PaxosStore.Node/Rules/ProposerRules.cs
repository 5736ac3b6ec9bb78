using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Rules;

/// <summary>What the host must do after a step of the <see cref="ProposerRules"/>.</summary>
/// <param name="Messages">The messages to send. The next step reuses the list.</param>
/// <param name="TickAt">The time of an extra tick, which replaces any that was asked for before; or null.</param>
/// <param name="LeaderChange">The news for the facade, or null.</param>
internal readonly record struct ProposerEffects(
    IReadOnlyList<Outgoing> Messages,
    TimeSpan? TickAt = null,
    LeaderChange? LeaderChange = null
);

/// <summary>
/// Steps the <see cref="Consensus.Proposer"/>, and adds what Paxos leaves open: when a member may run for leader, whom
/// a leader may promote, and when it advances the log time.
/// </summary>
internal sealed class ProposerRules
{
    private static readonly TimeSpan ContactResolution = TimeSpan.FromMilliseconds(20);

    private readonly ProposerDriver _driver;
    private readonly IProposerInputs _member;
    private readonly ILogger _log;
    private readonly LogTimeTrigger _logTime = new();
    private ProposerPhase _phase;
    private bool _isLagging;

    // The time of the extra tick. Only an earlier deadline moves it; a later one is set after the next tick.
    private TimeSpan _tickAt = TimeSpan.MaxValue;

    public ProposerRules(ProposerDriver driver, IProposerInputs member, ILogger log)
    {
        _driver = driver;
        _member = member;
        _log = log;
        Proposer.MayPromote = id => Promotion.FindObstacle(member.Applied.View, member.Newest, id) is null;
    }

    /// <summary>Gets the facts after the last step.</summary>
    public LeaderFacts Facts { get; private set; } = new();

    private Proposer Proposer => _driver.Proposer;

    public ProposerEffects Step(MemberId from, Message message, Instant now) =>
        Complete(_driver.Step(from, message, now), now);

    /// <summary>Sends heartbeats and batches that are due, or begins an election.</summary>
    public ProposerEffects Tick(Instant now)
    {
        _tickAt = TimeSpan.MaxValue;

        // A standby at another site may have taken over while this voter was down, and an election here would then
        // cause a split brain. So a voter that has seen no leader since its start skips its ticks, which begin
        // elections, until the standby has answered. It still votes for others that need not wait.
        var mustWait = !Facts.HasHadLeader && _member.AwaitsStandby && _phase != ProposerPhase.Preparing;
        return mustWait ? new ProposerEffects([]) : Complete(_driver.Tick(now), now);
    }

    /// <summary>Lets an idle leader propose an empty batch, so that leases expire. Call it after each tick.</summary>
    public ProposerEffects AdvanceLogTime(Instant now)
    {
        var applied = _member.Applied;
        Proposer.ReportsIdleTime = LogTimeTrigger.UsesHeartbeats(applied.View);
        return _logTime.IsDue(Proposer.Chosen, applied.View, applied.At, now.Elapsed)
            ? Step(_member.Self, new Propose(0, []), now)
            : new ProposerEffects([]);
    }

    private ProposerEffects Complete(RoleOutput output, Instant now)
    {
        TrackPhase();
        var contact = _phase == ProposerPhase.Leading ? now.Elapsed : Proposer.LeaderSeenAt;
        if (contact - Facts.ContactAt >= ContactResolution)
        {
            Facts = Facts with { ContactAt = contact!.Value };
        }

        return new ProposerEffects(output.MessagesToSend, TrackDeadline(now), TrackLeader());
    }

    private TimeSpan? TrackDeadline(Instant now)
    {
        if (Proposer.GetTickDeadline(now) is not { } deadline || deadline >= _tickAt)
        {
            return null;
        }

        _tickAt = deadline;
        return deadline;
    }

    private void TrackPhase()
    {
        if (Proposer.IsLagging && !_isLagging)
        {
            _log.LeaderLags();
        }

        _isLagging = Proposer.IsLagging;
        if (Proposer.Phase == _phase)
        {
            return;
        }

        if (Proposer.Phase == ProposerPhase.Leading)
        {
            _log.Leading(Proposer.Ballot.Round);
        }
        else if (_phase == ProposerPhase.Leading && !_member.IsStopping)
        {
            _log.SteppedDown(Proposer.Ballot.Round);
        }

        _phase = Proposer.Phase;
    }

    private LeaderChange? TrackLeader()
    {
        var leader = Proposer.Leader;
        if (leader == Facts.Leader)
        {
            return null;
        }

        Facts = Facts with { Leader = leader, HasHadLeader = true };
        if (leader is { } other && other != _member.Self)
        {
            _log.Following(other.ToString());
        }
        else if (leader is null && !_member.IsStopping)
        {
            _log.NoLeader();
        }

        return new LeaderChange(leader);
    }
}
