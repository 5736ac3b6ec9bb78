using Akka.Actor;
using Akka.Persistence;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>Starts the acceptor of a replica built from the journal and the snapshots.</summary>
internal sealed record StartAcceptor(Replica Replica) : INoSerializationVerificationNeeded;

/// <summary>The node must stop; the reason is a message for the operator.</summary>
internal sealed record NodeFailure(string Reason) : INoSerializationVerificationNeeded;

/// <summary>A peer has shown that the journal went back in time, or belongs to a member that was replaced.</summary>
internal sealed record JournalOutdated : INoSerializationVerificationNeeded;

/// <summary>
/// Drives the acceptor of a <see cref="Replica"/> and writes its journal. A failed or rejected write stops the node,
/// because the content of the disk is then unknown. A full disk, or a database that is known to be down, only
/// delays the write.
/// </summary>
internal sealed class AcceptorActor : UntypedPersistentActor
{
    // The minimum free disk space for a write. A batch with a large value needs its own size.
    private const int MinFreeBytes = 2 << 20;

    private readonly NodeContext _node;
    private readonly IActorRef _parent;
    private readonly Func<long, bool> _hasRoom;
    private readonly ILogger _log;

    private IActorRef _catchUp = ActorRefs.Nobody;
    private Replica? _replica;
    private JournalBatch? _unwritten;
    private bool _isWriting;
    private bool _hasStarted;
    private bool _hasWarnedOfOtherCluster;

    public AcceptorActor(NodeContext node, IActorRef parent, Func<long, bool> hasRoom, ILogger log)
    {
        _node = node;
        _parent = parent;
        _hasRoom = hasRoom;
        _log = log;
    }

    public override string PersistenceId => field ??= _node.Identity.PersistenceId;

    /// <summary>
    /// Disables replay. Startup has already read the journal, so the actor needs only the last sequence number.
    /// </summary>
    public override Recovery Recovery => Recovery.None;

    protected override void OnRecover(object message)
    {
        if (message is RecoveryCompleted)
        {
            _node.Status.LastWrite = LastSequenceNr;
        }
    }

    protected override void OnCommand(object message)
    {
        switch (message)
        {
            case StartAcceptor m:
                _replica = m.Replica;
                var journal = Journal;
                _catchUp = Context.ActorOf(Props.Create(() => new CatchUpActor(_node, journal, _log)), "catch-up");
                _node.Status.MayVote = _replica.Acceptor.Configurations.IsVoterInAll(_node.Self);
                Dispatch(_replica.Begin());
                if (!_isWriting && _unwritten is null)
                {
                    NotifyStarted();
                }

                break;
            case PeerMessage m when _replica is not null && _node.Routes.Accepts(m):
                Dispatch(_replica.Step(Role.Acceptor, m.From, m.Message, _node.Now));
                break;
            case PeerMessage m when _replica is not null && !_hasWarnedOfOtherCluster:
                _hasWarnedOfOtherCluster = true;
                _log.OtherCluster(m.From.Value, m.ClusterId, _node.ClusterId);
                break;
            case Tick:
                Dispatch(_replica!.Tick(Role.Acceptor, _node.Now));
                Write();
                PublishDoneVersion();
                break;
            case DeleteMessagesFailure m:
                _log.JournalTruncationFailed(m.Cause.GetBaseException().Message);
                break;
        }
    }

    protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr) =>
        _parent.Tell(
            new NodeFailure(
                $"a journal write failed ({cause.GetBaseException().Message}); what reached the disk is "
                    + "unknown, so the member stops. Check the disk or the database, then start the member again"
            )
        );

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr) =>
        _parent.Tell(
            new NodeFailure(
                $"the journal rejected a write ({cause.GetBaseException().Message}), so the member stops. Check "
                    + "the database, then start the member again"
            )
        );

    protected override void OnRecoveryFailure(Exception reason, object? message = null)
    {
        var cause = reason.GetBaseException();
        _parent.Tell(
            new NodeFailure(
                $"the journal can't be read ({cause.Message}): check the disk or the database, then start the "
                    + "member again"
            )
        );
    }

    private void Dispatch(ReplicaOutput output)
    {
        if (output.Stop == StopReason.Outdated)
        {
            _parent.Tell(new JournalOutdated());
        }

        _node.Routes.Send(output.MessagesToSend);
        if (!output.RecordsToWrite.IsEmpty)
        {
            // The identity must survive the deletion of all writes before the base.
            _unwritten = new JournalBatch(
                output.RecordsToWrite.Any(r => r is BaseRecord)
                    ? [_node.Identity.ToRecord(_node.Settings.Name), .. output.RecordsToWrite]
                    : output.RecordsToWrite
            );
            Write();
        }

        if (output.EntriesToServe is { } read)
        {
            _catchUp.Tell(new ServeEntries(read));
        }

        if (output.DeleteThroughWrite > 0)
        {
            DeleteMessages(output.DeleteThroughWrite);
        }
    }

    private void PublishDoneVersion()
    {
        _node.Status.RecordDone(_replica!.Acceptor.DoneVersion);
        if (
            !_node.Status.MayVote
            && _node.Newest is var newest
            && newest.IsVoter(_node.Self)
            && newest.Version <= _node.Status.DoneVersion
        )
        {
            _node.Status.MayVote = true;
            _log.Votes();
        }
    }

    private void Write()
    {
        var isFull = !_hasRoom(Math.Max(MinFreeBytes, _unwritten?.Records.Sum(record => record.Size) ?? 0));
        if (isFull != _node.Health.IsDiskFull(_node.Self))
        {
            _node.Health.SetDiskFull(_node.Self, isFull);
            if (isFull)
            {
                _log.DiskFull();
            }
            else
            {
                _log.DiskHasSpace();
            }
        }

        if (isFull || _node.Health.IsDatabaseDown || _unwritten is not { } batch)
        {
            return;
        }

        _unwritten = null;
        _isWriting = true;
        var startedAt = _node.Elapsed;
        PersistAsync(batch, _ =>
        {
            _node.Metrics.RecordJournalWrite(_node.Elapsed - startedAt);
            _isWriting = false;
            _node.Status.LastWrite = LastSequenceNr;
            NotifyStarted();
            Dispatch(_replica!.OnWritten());
        });
    }

    /// <summary>Notifies the supervisor, once, that the initial journal records are durable.</summary>
    private void NotifyStarted()
    {
        if (!_hasStarted)
        {
            _parent.Tell(new AcceptorStarted());
        }

        _hasStarted = true;
    }
}
