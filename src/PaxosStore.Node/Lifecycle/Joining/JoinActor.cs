using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Lifecycle.Joining;

/// <summary>Starts a <see cref="JoinActor"/>, which answers with its last <see cref="JoinStep"/>.</summary>
internal sealed record BeginJoin : INoSerializationVerificationNeeded;

/// <summary>Drives a <see cref="JoinAttempt"/>, reports its last step, and stops.</summary>
internal sealed class JoinActor(MemberContext context, JoinAttempt attempt, FactWriter<string?> progress, ILogger log)
    : UntypedActor,
        IWithTimers
{
    // The minimum time before each log line about the join. A normal first start finishes sooner, and logs none.
    private static readonly TimeSpan ReportInterval = TimeSpan.FromSeconds(2);

    private IActorRef _caller = ActorRefs.Nobody;
    private TimeSpan _reportAt;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case BeginJoin:
                _caller = Sender;
                _reportAt = context.Elapsed + ReportInterval;
                Timers.StartPeriodicTimer("tick", Tick.Instance, TimeSpan.Zero, context.Settings.HeartbeatInterval);
                break;
            case Tick:
                OnTick(context.Elapsed);
                break;
            case JoinRequest m:
                Sender.Tell(attempt.Answer(m, context.Elapsed), ActorRefs.NoSender);
                break;
            case JoinAnswer m:
                attempt.OnAnswer(m, context.Elapsed);
                break;
        }
    }

    private void OnTick(TimeSpan now)
    {
        foreach (var caller in context.Routes.Links?.Callers ?? [])
        {
            attempt.AddPeer(caller, now);
        }

        var step = attempt.Tick(now);
        if (step is not JoinStep.Ask ask)
        {
            _caller.Tell(step);
            Context.Stop(Self);
            return;
        }

        foreach (var peer in ask.Peers)
        {
            context.Routes.RootAt(new Uri(peer)).Tell(ask.Request, Self);
        }

        if (now >= _reportAt && attempt.Describe(now) is { Length: > 0 } status && status != progress.Value)
        {
            _reportAt = now + ReportInterval;
            log.Joining(status);
            progress.Publish(status);
        }
    }
}
