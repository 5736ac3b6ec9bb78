using Akka.Actor;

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
    protected override bool AroundReceive(Receive receive, object message) =>
        Claim.StopIfEnded(Context, message) || base.AroundReceive(receive, message);
}
