using Akka.Actor;
using Akka.Event;
using PaxosStore.AkkaNet.Sessions;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet;

/// <summary>
/// One acquisition of a <see cref="PaxosLease"/>. Its token and guard never change, and once it has ended it stays
/// ended, even if the same node acquires the lease again.
/// </summary>
public sealed class LeaseClaim
{
    internal LeaseClaim(LeaseAttempt attempt, long fencingToken)
    {
        Attempt = attempt;
        FencingToken = fencingToken;
        Guard = attempt.Guard;
    }

    /// <summary>
    /// A number that is greater for every later holder. Send it with each write, and let the protected resource reject
    /// tokens below the greatest that it has seen.
    /// </summary>
    public long FencingToken { get; }

    /// <summary>A condition that lets a transaction succeed only while the store grants this claim.</summary>
    public Condition Guard { get; }

    /// <summary>
    /// A token that is canceled when the claim is about to expire or its key is deleted. A release does not cancel it.
    /// </summary>
    public CancellationToken Lost => Attempt.Lost;

    /// <summary>
    /// Whether the claim is neither lost nor released. This property checks the clock, so it is accurate after a
    /// process pause, even if <see cref="Lost"/> has not been canceled yet.
    /// </summary>
    public bool IsHeld => Attempt.IsHeld;

    internal LeaseAttempt Attempt { get; }

    /// <summary>
    /// Stops an actor, and drops its current message, if the claim has ended. After a pause of the process, the actor
    /// would otherwise work on its mailbox until the session's timer has fired.
    /// </summary>
    internal bool StopIfEnded(IActorContext context, object message)
    {
        if (IsHeld)
        {
            return false;
        }

        context.System.DeadLetters.Tell(new DeadLetter(message, context.Sender, context.Self), context.Sender);
        context.Stop(context.Self);
        return true;
    }
}
