using Akka.Actor;
using Akka.Event;

namespace PaxosStore.AkkaNet;

/// <summary>
/// A base class for singletons and entities that handles messages only while it holds its lease. After a loss it stops,
/// and the messages in its mailbox become dead letters.
/// </summary>
public abstract class LeaseHolderActor : ReceiveActor
{
    /// <summary>The claim under which this actor runs. Pass <see cref="LeaseClaim.Lost"/> to long work.</summary>
    protected LeaseClaim Claim { get; } = PaxosLease.Of(Context);

    /// <inheritdoc/>
    protected override bool AroundReceive(Receive receive, object message)
    {
        if (Claim.IsHeld)
        {
            return base.AroundReceive(receive, message);
        }

        // The lease is lost, so stop now. Akka's own stop message for a singleton waits behind the rest of the mailbox,
        // which this actor would otherwise process while its successor already runs on another node.
        Context.System.DeadLetters.Tell(new DeadLetter(message, Sender, Self), Sender);
        Context.Stop(Self);
        return true;
    }
}
