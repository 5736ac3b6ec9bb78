using Akka.Actor;
using Akka.Persistence;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>Starts the acceptor. Akka.Persistence delivers it once it has found the end of the journal.</summary>
internal sealed record StartAcceptor : INoSerializationVerificationNeeded;

/// <summary>The acceptor's journal.</summary>
/// <param name="PersistenceId">Its ID in Akka.Persistence.</param>
/// <param name="RecordWriteTime">Gets the duration of each write, for the metrics.</param>
internal sealed record AcceptorJournal(string PersistenceId, Action<TimeSpan> RecordWriteTime);

/// <summary>
/// The acceptor of Multi-Paxos. <see cref="AcceptorRules"/> decides, and this actor persists and sends.
/// </summary>
/// <remarks>
/// A vote takes two steps, and so does a promise:
/// <list type="number">
/// <item>The leader's <see cref="ProposerActor"/> sends <see cref="Accept"/>. Unless a higher ballot is promised, the
/// step queues the vote as a record to persist, and passes the value to this member's <see cref="LearnerActor"/>. It
/// holds the answer back, because a crash could still lose the vote.</item>
/// <item>When the record is durable, <see cref="AcceptorRules.OnWritten"/> returns <see cref="Accepted"/> for the
/// leader. All votes that have arrived meanwhile share the next write.</item>
/// </list>
/// A failed or rejected write stops the member, because the content of the disk is then unknown. The journal in a
/// database fails no write for an outage, but completes it afterwards.
/// </remarks>
internal sealed class AcceptorActor(
    AcceptorRules rules,
    AcceptorJournal journal,
    Routes routes,
    IActorRef monitor,
    MemberClock clock,
    FactWriter<AcceptorFacts> facts,
    ILogger log
) : UntypedPersistentActor
{
    private readonly IActorRef _supervisor = Context.Parent;

    public override string PersistenceId => journal.PersistenceId;

    /// <summary>
    /// Disables replay. Startup has already rebuilt the promise and the votes from the journal, so the actor needs only
    /// the last sequence number.
    /// </summary>
    public override Recovery Recovery => Recovery.None;

    private IActorRef CatchUp =>
        field ??= Context.ActorOf(CatchUpActor.CreateProps(Journal, PersistenceId, routes, log), "catch-up");

    protected override void OnCommand(object message)
    {
        switch (message)
        {
            case StartAcceptor:
                Perform(rules.Begin(LastSequenceNr, clock.Elapsed));
                break;
            case PeerMessage m when routes.Admits(m):
                Perform(rules.Step(m.From, m.Message, clock.Now));
                break;
            case PeerMessage m:
                routes.WarnOfOtherCluster(m, log);
                break;
            case Tick:
                Perform(rules.Tick(clock.Now), isBookkeeping: true);
                break;
            case DeleteMessagesSuccess m:
                Perform(rules.OnDeleted(m.ToSequenceNr, error: null, clock.Elapsed));
                break;
            case DeleteMessagesFailure m:
                Perform(rules.OnDeleted(m.ToSequenceNr, m.Cause, clock.Elapsed));
                break;
            case RenewJournal:
                Journal.Tell(message);
                break;
        }
    }

    protected override void OnRecover(object message) { }

    protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr) =>
        _supervisor.Tell(MemberFailures.WriteFailed(cause));

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr) =>
        _supervisor.Tell(MemberFailures.WriteRejected(cause));

    protected override void OnRecoveryFailure(Exception reason, object? message = null) =>
        _supervisor.Tell(MemberFailures.JournalUnreadable(reason));

    private void Perform(AcceptorEffects effects, bool isBookkeeping = false)
    {
        // A stop records the last write, which must cover every vote that has left.
        facts.Publish(rules.Facts);
        routes.Send(effects.Messages, Role.Acceptor, mayWait: isBookkeeping);

        var work = rules.TakeJournalWork(clock.Elapsed);
        facts.Publish(rules.Facts);
        if (!work.Records.IsEmpty)
        {
            Write(new JournalBatch(work.Records));
        }

        if (work.DeleteThroughWrite > 0)
        {
            DeleteMessages(work.DeleteThroughWrite);
        }

        if (effects.EntriesToServe is { } read)
        {
            CatchUp.Tell(new ServeEntries(read));
        }

        if (effects.HasStarted)
        {
            monitor.Tell(new AcceptorStarted());
        }

        if (effects.IsOutdated)
        {
            monitor.Tell(new JournalOutdated());
        }
    }

    private void Write(JournalBatch batch)
    {
        var startedAt = clock.Elapsed;
        PersistAsync(batch, _ =>
        {
            journal.RecordWriteTime(clock.Elapsed - startedAt);
            Perform(rules.OnWritten(LastSequenceNr));
        });
    }
}
