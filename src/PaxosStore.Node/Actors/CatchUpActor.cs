using Akka.Actor;
using Akka.Persistence;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Journal;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Reads chosen values from the journal for a peer that lags. It serves one read at a time and drops the others,
/// because a learner repeats its request.
/// </summary>
internal sealed class CatchUpActor(NodeContext node, IActorRef journal, ILogger log) : UntypedActor
{
    private JournalRead? _read;

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case JournalRead m when _read is null:
                _read = m;
                journal.Tell(
                    new ReplayMessages(m.FirstWrite, m.LastWrite, long.MaxValue, node.Identity.PersistenceId, Self)
                );
                break;
            case ReplayedMessage { Persistent: { Payload: JournalBatch batch } write }:
                _read?.Add(new JournalWrite(write.SequenceNr, batch.Records));
                break;
            case RecoverySuccess:
                if (_read?.Complete() is { } reply)
                {
                    node.Send(reply);
                }

                _read = null;
                break;
            case ReplayMessagesFailure m:
                log.JournalReadFailed(m.Cause.GetBaseException().Message);
                _read = null;
                break;
        }
    }
}
