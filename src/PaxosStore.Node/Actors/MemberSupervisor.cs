using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>Asks the supervisor for a child. It answers with <see cref="ChildStarted"/>.</summary>
internal sealed record StartChild(string Name, Props Props) : INoSerializationVerificationNeeded;

/// <summary>Answers <see cref="StartChild"/>.</summary>
internal sealed record ChildStarted(IActorRef Child) : INoSerializationVerificationNeeded;

/// <summary>
/// The parent of a member's actors. It stops the whole member when one of them fails, because a restarted actor's state
/// might not match the disk. <see cref="PaxosMember"/> decides which children start, and when.
/// </summary>
/// <param name="fail">Stops the member with a message for the operator.</param>
internal sealed class MemberSupervisor(Action<string> fail) : UntypedActor
{
    /// <summary>The child that answers joiners while this member joins too.</summary>
    public const string Joiner = "join";

    /// <summary>The child that answers joiners once the member runs.</summary>
    public const string JoinResponder = "join-responder";

    private static readonly string Acceptor = Routes.GetActorName(Role.Acceptor);

    protected override SupervisorStrategy SupervisorStrategy() =>
        new OneForOneStrategy(e =>
        {
            fail(MemberFailures.ActorFailed(e).Reason);
            return Directive.Stop;
        });

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case StartChild m:
                Start(m);
                break;
            case MemberFailure m:
                fail(m.Reason);
                break;
            case Terminated:
                fail("the acceptor has stopped");
                break;
            case JoinRequest:
                // A joiner knows only the address of this actor.
                Context.Child(Context.Child(JoinResponder).IsNobody() ? Joiner : JoinResponder).Forward(message);
                break;
        }
    }

    private void Start(StartChild request)
    {
        try
        {
            var child = Context.ActorOf(request.Props, request.Name);

            // Akka.Persistence stops an actor whose journal fails, without asking its supervisor.
            if (request.Name == Acceptor)
            {
                Context.Watch(child);
            }

            Sender.Tell(new ChildStarted(child));
        }
        catch (Exception e)
        {
            // Akka would restart this actor, and the start of the member would wait forever.
            fail(MemberFailures.ActorFailed(e).Reason);
        }
    }
}
