using System.Collections.Immutable;
using Akka.Actor;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Journal;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>The journal plug-in <c>akka.persistence.journal.paxos-store</c>.</summary>
internal sealed class PaxosJournal(Config config) : AsyncWriteJournal
{
    // Akka names the actor of a plug-in after its ID.
    private readonly StreamRegistry _streams = PaxosStoreExtension
        .Get(Context.System)
        .StreamsOf(Context.Self.Path.Name);
    private readonly StreamCodec _codec = new((ExtendedActorSystem)Context.System, config);

    // Akka does not tell the plug-in's methods which actor asks. A plain field would not do, because Akka starts a
    // replay after an await, when the journal already handles the message of another actor.
    private readonly AsyncLocal<IActorRef?> _requester = new();

    public override Task<PersistenceHealthCheckResult> CheckHealthAsync(
        CancellationToken cancellationToken = default
    ) => _streams.CheckHealthAsync(cancellationToken);

    public override Task<long> ReadHighestSequenceNrAsync(
        string persistenceId,
        long fromSequenceNr,
        CancellationToken cancellationToken
    ) => _streams.RunAsync(_requester.Value, persistenceId, session => session.RecoverAsync(cancellationToken));

    public override Task ReplayMessagesAsync(
        IActorContext context,
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr,
        long max,
        Action<IPersistentRepresentation> recoveryCallback
    ) =>
        new EventLog(_streams.SessionOf(_requester.Value, persistenceId), CancellationToken.None).ReadAsync(
            fromSequenceNr,
            toSequenceNr,
            max,
            (sequenceNr, item) => recoveryCallback(_codec.DecodeEvent(item, persistenceId, sequenceNr).Message)
        );

    protected override bool AroundReceive(Receive receive, object message)
    {
        _requester.Value = message switch
        {
            WriteMessages write => write.PersistentActor,
            ReplayMessages replay => replay.PersistentActor,
            DeleteMessagesTo delete => delete.PersistentActor,
            _ => null,
        };
        try
        {
            return base.AroundReceive(receive, message);
        }
        finally
        {
            _requester.Value = null;
        }
    }

    protected override async Task<IImmutableList<Exception?>> WriteMessagesAsync(
        IEnumerable<AtomicWrite> messages,
        CancellationToken cancellationToken
    )
    {
        var writes = messages.Select(message => new PendingWrite(message, _codec)).ToList();
        var appends = writes
            .Where(write => write.Rejection is null)
            .GroupBy(write => write.PersistenceId)
            .Select(stream => RunAsync(stream.Key, log => log.AppendAsync(stream), cancellationToken));
        await Task.WhenAll(appends).ConfigureAwait(false);
        return writes.Select(write => write.Rejection).ToImmutableList();
    }

    protected override Task DeleteMessagesToAsync(
        string persistenceId,
        long toSequenceNr,
        CancellationToken cancellationToken
    ) => RunAsync(persistenceId, log => log.DeleteAsync(toSequenceNr), cancellationToken);

    private Task RunAsync(string persistenceId, Func<EventLog, Task> request, CancellationToken cancellationToken) =>
        _streams.RunAsync(_requester.Value, persistenceId, session =>
            request(new EventLog(session, cancellationToken))
        );
}
