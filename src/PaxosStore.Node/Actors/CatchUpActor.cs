using Akka.Actor;
using Akka.Persistence;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>Sends values from the journal to a peer.</summary>
internal sealed record ServeEntries(JournalRead Read) : INoSerializationVerificationNeeded;

/// <summary>
/// Reads chosen values from the journal for a peer that lags. It serves one read at a time and drops the others,
/// because a learner repeats its request. If the journal is unreadable, the peer gets a snapshot.
/// </summary>
internal sealed class CatchUpActor(IActorRef journal, string persistenceId, Routes routes, ILogger log) : UntypedActor
{
    private readonly LogThrottle _logThrottle = new(TimeProvider.System);
    private JournalRead? _read;
    private string? _damage;
    private Slot _snapshotRequestedAt;

    public static Props CreateProps(IActorRef journal, string persistenceId, Routes routes, ILogger log) =>
        Props.Create(() => new CatchUpActor(journal, persistenceId, routes, log));

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case ServeEntries { Read: var m } when _read is null:
                _read = m;
                journal.Tell(new ReplayMessages(m.FirstWrite, m.LastWrite, long.MaxValue, persistenceId, Self));
                break;
            case ServeEntries m:
                routes.OnPeerServed(m.Read.Peer);
                break;
            case ReplayedMessage { Persistent: { Payload: JournalBatch batch } write }:
                _read?.Add(new JournalWrite(write.SequenceNr, batch.Records));
                break;
            case ReplayedMessage { Persistent.Payload: DamagedBatch damaged }:
                _damage = damaged.Reason;
                break;
            case RecoverySuccess when _read is { } read:
                Answer(read, _damage);
                break;
            case ReplayMessagesFailure m when _read is { } read:
                Answer(read, m.Cause.GetBaseException().Message);
                break;
        }
    }

    private void Answer(JournalRead read, string? failure)
    {
        if (failure is not null && _logThrottle.ShouldLog(failure))
        {
            log.JournalReadFailed(failure);
        }

        routes.Send((failure is null ? read.Complete() : null) ?? FallBackToSnapshot(read), Role.Acceptor);
        routes.OnPeerServed(read.Peer);
        _read = null;
        _damage = null;
    }

    /// <summary>
    /// Tells the peer to fetch a snapshot instead. The current snapshot may be older than the unreadable value, so this
    /// also asks the local learner for a new one.
    /// </summary>
    private Outgoing FallBackToSnapshot(JournalRead read)
    {
        if (read.First > _snapshotRequestedAt)
        {
            _snapshotRequestedAt = read.Chosen;
            routes.Forward(new SnapshotNeeded(), Role.Learner);
        }

        return read.Fail();
    }
}
