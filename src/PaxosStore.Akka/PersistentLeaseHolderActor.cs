using Akka.Actor;
using Akka.Persistence;

namespace PaxosStore.AkkaNet;

/// <summary>
/// The persistent form of <see cref="LeaseHolderActor"/>, for any journal. After a loss it handles no command, and runs
/// no handler of an event that it has persisted. Its successor replays that event.
/// </summary>
public abstract class PersistentLeaseHolderActor : ReceivePersistentActor
{
    /// <summary>The claim under which this actor runs. Pass <see cref="LeaseClaim.Lost"/> to long work.</summary>
    protected LeaseClaim Claim { get; } = PaxosLease.Of(Context);

    /// <inheritdoc/>
    protected override bool AroundReceive(Receive receive, object message) =>
        Claim.StopIfEnded(Context, message) || base.AroundReceive(receive, message);
}
