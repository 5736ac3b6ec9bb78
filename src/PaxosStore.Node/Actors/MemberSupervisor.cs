using System.Reflection;
using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.History;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Facade;
using PaxosStore.Node.Lifecycle.Fencing;
using PaxosStore.Node.Lifecycle.Joining;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Starts the role actors after the journal and snapshot are loaded, and answers join requests. It stops the member
/// when any actor fails, because a restarted actor's state might not match the disk.
/// </summary>
internal sealed class MemberSupervisor : UntypedActor
{
    private readonly MemberContext _context;
    private readonly MemberServices _services;
    private readonly IActorRef _facade;
    private readonly ITimer _ticks;
    private IActorRef? _acceptor;
    private IActorRef? _joinActor;
    private JoinResponder? _responder;

    public MemberSupervisor(MemberContext context, MemberServices services)
    {
        _context = context;
        _services = services;
        _facade = Context.ActorOf(
            Props.Create(() => new KvFacadeActor(context, services.Store, services.History, services.Repair)),
            Routes.GetActorName(Role.Facade)
        );
        services.Store.Attach(_facade);
        context.Routes.Register(Role.Facade, _facade);
        _ticks = context.StartTicks();
    }

    protected override void PreStart()
    {
        if (_services.Start.CreateJoinAttempt() is { } attempt)
        {
            _joinActor = Context.ActorOf(Props.Create(() => new JoinActor(_context, attempt, _services.Log)), "join");
        }
        else
        {
            Load(joined: null);
        }
    }

    protected override void PostStop() => _ticks.Dispose();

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

            // Akka wraps the failure of a constructor, which is where the learner replays the journal.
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
                Start(m);
                break;
            case AcceptorStarted when !_services.Directory.Identity.HasJournal:
                Task.Run(() => _services.Directory.RecordLastJournalWrite(_context.Facts.Value.LastWrite))
                    .PipeTo(Self, failure: StartFailed);
                break;
            case MemberFailure m:
                _services.Fail(m.Reason);
                break;
            case PeerDiffers m when _context.Newest.IsVoter(m.Member):
                RaiseCorrupt(m);
                break;
            case JournalOutdated:
                Task.Run(MarkOutdated).PipeTo(Self, failure: StartFailed);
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
        Task.Run(() =>
                _services.Start.RunAsync(
                    _context,
                    system,
                    joined,
                    _services.Guard,
                    _services.HistoryThread,
                    _services.Values,
                    _services.Repair,
                    _services.Stopping
                )
            )
            .PipeTo(Self, ActorRefs.NoSender, prepared => prepared, StartFailed);
    }

    private MemberFailure MarkOutdated()
    {
        _services.Directory.MarkAsLost();
        _context.Facts.Update(facts => facts with { IsOutdated = true });
        return MemberFailures.Outdated(_context);
    }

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

    private void Start(StartupState m)
    {
        var roles = m.Roles;
        var log = _services.Log;
        var self = Self;
        var acceptor = roles.Acceptor;
        var members = acceptor.Configurations[^1].Configuration;
        log.Recovered(
            acceptor.Chosen.Number,
            acceptor.Last.Number,
            acceptor.Promised.ToString(),
            (long)_context.Elapsed.TotalMilliseconds
        );
        log.Identity(
            _context.Self.ToString(),
            _context.ClusterId.ToString("x"),
            members.Members.Length,
            _context.Settings.DataDirectory
        );
        _context.RecordChosen(acceptor.Chosen.Number);
        if (m.State is not null)
        {
            Install(m.State);

            // If no entry follows the snapshot, this is the facade's only notification that it can serve reads.
            _facade.Tell(new StateInstalled(_context.View), ActorRefs.NoSender);
        }

        _context.SetConfigurations(acceptor.Configurations);
        _services.Guard.Start(members);
        _acceptor = Context.ActorOf(
            Props.Create(() => new AcceptorActor(_context, self, _services.Directory.Space, _services.Log)),
            Routes.GetActorName(Role.Acceptor)
        );

        // Start the learner last. It sends messages as soon as it replays the journal, and a message to a role that is
        // not registered yet is dropped. The acceptor would then miss which values were chosen.
        _acceptor.Tell(new StartAcceptor(roles));
        _context.Routes.Register(Role.Acceptor, _acceptor);
        Context.Watch(_acceptor);
        Register(Role.Proposer, Props.Create(() => new ProposerActor(_context, roles, _facade, log)));

        // Tick the proposer now, so that a single-member cluster elects itself without delay. The election begins with
        // a message to the proposer itself, which would be dropped before the registration above.
        _context.Routes.Forward(Tick.Instance, Role.Proposer);

        // Akka keeps the Props, and all that they capture, for the actor's lifetime. Leave out the loaded state, or its
        // memory could never be freed after newer data has replaced it.
        var startup = m with { State = null };
        Register(Role.Learner, Props.Create(() => new LearnerActor(_context, startup, _services, _facade, self)));
        _responder = new JoinResponder(_context, log);
        _context.Facts.Update(facts => facts with { HasStarted = true });
    }

    /// <summary>Installs a state loaded from disk, unless the current state is newer.</summary>
    private void Install(KvStateMachine loaded)
    {
        if (loaded.View.AppliedSlot >= _services.State.View.AppliedSlot)
        {
            _services.State.Install(loaded);
        }

        _context.RecordApplied(_services.State.View, TimeSpan.Zero);
    }

    private void Register(Role role, Props props) =>
        _context.Routes.Register(role, Context.ActorOf(props, Routes.GetActorName(role)));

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
}

/// <summary>The acceptor's first records are durable.</summary>
internal sealed record AcceptorStarted : INoSerializationVerificationNeeded;

/// <summary>The services that the supervisor passes to the role actors.</summary>
internal sealed record MemberServices(
    KvStateMachine State,
    PaxosKvStore Store,
    DataDirectory Directory,
    MemberStart Start,
    SplitBrainGuard Guard,
    ILogger Log,
    Action<string> Fail,
    CancellationToken Stopping
)
{
    /// <summary>Runs <see cref="History"/>.</summary>
    public HistoryThread? HistoryThread { get; init; }

    /// <summary>Keeps the compacted history.</summary>
    public HistoryWorker? History => HistoryThread?.Worker;

    /// <summary>Writes the large values.</summary>
    public ValueWorker? Values { get; init; }

    /// <summary>Repairs the damaged values.</summary>
    public RepairWorker? Repair { get; init; }
}
