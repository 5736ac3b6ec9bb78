using System.Reflection;
using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Lifecycle.Joining;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Starts the role actors after the journal and snapshot are loaded, and answers join requests. It stops the member
/// when any actor fails, because a restarted actor's state might not match the disk.
/// </summary>
internal sealed class MemberSupervisor : UntypedActor, IWithTimers
{
    private static readonly TimeSpan WatchdogInterval = TimeSpan.FromSeconds(10);

    private readonly MemberContext _context;
    private readonly MemberServices _services;
    private readonly FactWriter<LifeFacts> _life;
    private readonly ILogger _log;
    private readonly ITimer _ticks;
    private readonly ICancelable _watchdog;
    private IActorRef? _acceptor;
    private IActorRef? _joinActor;
    private JoinResponder? _responder;

    public MemberSupervisor(MemberContext context, MemberServices services, FactWriter<LifeFacts> life, ILogger log)
    {
        _context = context;
        _services = services;
        _life = life;
        _log = log;
        services.Store.Inbox.Attach(Register(Role.Facade, services.CreateFacade()));
        _ticks = context.StartTicks();

        // The scheduler's thread runs this check, because a stuck learner handles no message.
        _watchdog = Context.System.Scheduler.Advanced.ScheduleRepeatedlyCancelable(
            WatchdogInterval,
            WatchdogInterval,
            services.Applier.LogIfSlow
        );
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private bool HasSuccessor =>
        JoinPolicy.HasSuccessor(_context.Newest, MemberSettings.FormatUrl(_context.Settings.AdvertisePeerUrl));

    protected override void PreStart()
    {
        if (_services.Start.CreateJoinAttempt() is { } attempt)
        {
            _joinActor = Context.ActorOf(_services.CreateJoiner(attempt), "join");
        }
        else
        {
            Load(joined: null);
        }
    }

    protected override void PostStop()
    {
        _ticks.Dispose();
        _watchdog.Cancel();
    }

    protected override SupervisorStrategy SupervisorStrategy() =>
        new OneForOneStrategy(e =>
        {
            _services.Fail(Describe(e));
            return Directive.Stop;
        });

    private static string Describe(Exception failure) =>
        failure switch
        {
            InvariantViolationException => $"a protocol invariant was violated: {failure.Message}",
            ApplyFailedException { InnerException: MemberStartupException cause } => cause.Message,
            MemberStartupException or ApplyFailedException => failure.Message,

            // Akka wraps the failure of an actor's start, which is where the learner replays the journal.
            ActorInitializationException
            or TypeLoadException
            or TargetInvocationException when failure.InnerException is { } cause => Describe(cause),
            _ => $"unexpected error: {failure}",
        };

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case JoinStep.GiveUp m:
                _services.Fail(m.Reason);
                break;
            case JoinStep m:
                Load(m);
                break;
            case StartupState m:
                StartOrFail(m);
                break;
            case AcceptorStarted when !_services.Directory.Identity.HasJournal:
                Task.Run(() => _services.Directory.RecordLastJournalWrite(_context.Facts.Acceptor.LastWrite))
                    .PipeTo(Self, failure: StartFailed);
                break;
            case MemberFailure m:
                _services.Fail(m.Reason);
                break;
            case PeerDiffers m when _context.Newest.IsVoter(m.Member):
                RaiseCorrupt(m);
                break;
            case MemberDiffers m:
                StopLater(MemberFailures.Corrupt(_context, m.Slot.Number));
                break;
            case MemberReleased:
                _life.Publish(_life.Value with { IsReleased = true });
                StopLater(HasSuccessor ? new MarkOutdated() : MemberFailures.Removed(_context));
                break;
            case JournalOutdated:
                StopLater(new MarkOutdated());
                break;
            case MarkOutdated:
                Task.Run(_services.Directory.MarkAsLost)
                    .PipeTo(Self, success: () => new MarkedOutdated(), failure: StartFailed);
                break;
            case MarkedOutdated:
                _life.Publish(_life.Value with { IsOutdated = true });
                _services.Fail(MemberFailures.Outdated(_context).Reason);
                break;
            case JoinRequest m when _responder is not null:
                _responder.Answer(m, Sender);
                break;
            case JoinRequest m:
                _joinActor?.Forward(m);
                break;
            case Terminated m when m.ActorRef.Equals(_acceptor):
                _services.Fail("the acceptor has stopped");
                break;
        }
    }

    private void Load(JoinStep? joined)
    {
        var system = Context.System;
        Task.Run(() => _services.LoadAsync(system, joined))
            .PipeTo(Self, ActorRefs.NoSender, prepared => prepared, StartFailed);
    }

    /// <summary>
    /// Keeps the process alive a little longer, so that its last messages arrive. The caller of a removal then gets its
    /// answer. The peers get this member's checksums, so they can raise the alarm, or notice that they hold writes
    /// which this member has lost.
    /// </summary>
    private void StopLater(object stop) => Timers.StartSingleTimer(key: stop, stop, _context.Settings.ElectionTimeout);

    private static MemberFailure StartFailed(Exception error) =>
        new(
            error switch
            {
                MemberStartupException or ApplyFailedException or InvariantViolationException => Describe(error),
                IOException or UnauthorizedAccessException =>
                    $"the member can't start ({error.Message}): check the disk, then start the member again",
                _ => $"the member can't start: {error}",
            }
        );

    /// <summary>An exception would make Akka restart this actor, and so create the roles a second time.</summary>
    private void StartOrFail(StartupState startup)
    {
        try
        {
            Start(startup);
        }
        catch (Exception e)
        {
            _services.Fail(Describe(e));
        }
    }

    private void Start(StartupState m)
    {
        var roles = m.Roles;
        var acceptor = roles.Acceptor;
        var members = acceptor.Configurations[^1].Configuration;
        _log.Recovered(
            acceptor.Chosen.Number,
            acceptor.Last.Number,
            acceptor.Promised.ToString(),
            (long)_context.Elapsed.TotalMilliseconds
        );
        _log.Identity(
            _context.Self.ToString(),
            _context.ClusterId.ToString("x"),
            members.Members.Length,
            _context.Settings.DataDirectory
        );
        _services.Applier.RecordChosen(acceptor.Chosen);
        if (m.State is not null)
        {
            // If no entry follows the snapshot, this is the facade's only notification that it can serve reads.
            _context.Routes.Forward(_services.Applier.Load(m.State), Role.Facade);
        }

        _services.Guard.Start(members);
        _acceptor = Context.ActorOf(
            _services.CreateAcceptor(roles, _services.Directory.Space),
            Routes.GetActorName(Role.Acceptor)
        );

        // Start the learner last. It sends messages as soon as it replays the journal, and a message to a role that is
        // not registered yet is dropped. The acceptor would then miss which values were chosen.
        _acceptor.Tell(new StartAcceptor());
        _context.Routes.Register(Role.Acceptor, _acceptor);
        Context.Watch(_acceptor);
        Register(Role.Proposer, _services.CreateProposer(roles));

        // Tick the proposer now, so that a single-member cluster elects itself without delay. The election begins with
        // a message to the proposer itself, which would be dropped before the registration above.
        _context.Routes.Forward(Tick.Instance, Role.Proposer);
        Register(Role.Learner, _services.CreateLearner(m));
        _responder = new JoinResponder(_context, _log);
        _life.Publish(_life.Value with { HasStarted = true });
    }

    private IActorRef Register(Role role, Props props)
    {
        var actor = Context.ActorOf(props, Routes.GetActorName(role));
        _context.Routes.Register(role, actor);
        return actor;
    }

    /// <summary>Raises the cluster-wide CORRUPT alarm for a voter, and tries again until that succeeds.</summary>
    private void RaiseCorrupt(PeerDiffers difference)
    {
        var alarm = new AlarmCommand(true, difference.Member.Value, AlarmKind.Corrupt) { Caller = Caller.Member };
        var scheduler = Context.System.Scheduler;
        var self = Self;
        _ = RaiseAsync();

        async Task RaiseAsync()
        {
            try
            {
                await _services.Store.ExecuteAsync(alarm, CancellationToken.None).ConfigureAwait(false);
            }
            catch (KvException e) when (e.Code != KvErrorCode.Stopped)
            {
                scheduler.ScheduleTellOnce(_context.Settings.ElectionTimeout, self, difference, self);
            }
        }
    }

    private sealed record MarkOutdated : INoSerializationVerificationNeeded;

    private sealed record MarkedOutdated : INoSerializationVerificationNeeded;
}

/// <summary>The acceptor's first records are durable.</summary>
internal sealed record AcceptorStarted : INoSerializationVerificationNeeded;

/// <summary>A peer has shown that the journal went back in time, or belongs to a member that was replaced.</summary>
internal sealed record JournalOutdated : INoSerializationVerificationNeeded;

/// <summary>This member was removed, and a quorum no longer needs it.</summary>
internal sealed record MemberReleased : INoSerializationVerificationNeeded;

/// <summary>The log or state of this member differs from that of the others.</summary>
internal sealed record MemberDiffers(Slot Slot) : INoSerializationVerificationNeeded;

/// <summary>The log or state of another voter differs from that of a quorum.</summary>
internal sealed record PeerDiffers(MemberId Member) : INoSerializationVerificationNeeded;
