using Akka.Actor;
using Akka.Persistence;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Journal;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>The journal is read.</summary>
/// <param name="Identity">The newest identity in it; null in a new journal.</param>
/// <param name="Writes">Its writes, oldest first.</param>
internal sealed record JournalReplayed(IdentityRecord? Identity, IReadOnlyList<JournalWrite> Writes);

/// <summary>Starts the acceptor of a replica built from the journal and the snapshots.</summary>
internal sealed record BeginAcceptor(Replica Replica);

/// <summary>The node must stop; the reason is a message for the operator.</summary>
internal sealed record NodeFailure(string Reason);

/// <summary>The journal lacks records or fails a checksum.</summary>
internal sealed record JournalDamaged(string Reason);

/// <summary>
/// Drives the acceptor of a <see cref="Replica"/> and writes its journal. A failed or rejected write stops the node, because the content of the disk is then
/// unknown. A full disk only delays the write.
/// </summary>
internal sealed class AcceptorActor : UntypedPersistentActor, IWithTimers
{
    // The actor writes only while this much space is free. No write is much larger.
    private const int LeastRoom = 2 << 20;

    private readonly NodeContext _node;
    private readonly IActorRef _parent;
    private readonly Func<long, bool> _hasRoom;
    private readonly ILogger _log;

    private List<JournalWrite>? _replayed = [];
    private IdentityRecord? _identity;

    // _read is the number of the last event read, _gap that of the first event that does not follow its predecessor.
    private long _read;
    private long? _gap;

    private Replica? _replica;
    private JournalBatch? _unwritten;
    private bool _writing;
    private bool _begun;

    public AcceptorActor(NodeContext node, IActorRef parent, Func<long, bool> hasRoom, ILogger log) =>
        (_node, _parent, _hasRoom, _log) = (node, parent, hasRoom, log);

    /// <summary>Contains the member's id, because members may share a database.</summary>
    public override string PersistenceId => $"acceptor-{_node.Settings.MemberId:x}";

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void OnRecover(object message)
    {
        switch (message)
        {
            case JournalBatch batch:
                if (_read != 0 && LastSequenceNr != _read + 1) _gap ??= LastSequenceNr;
                _read = LastSequenceNr;
                _identity = batch.Records.OfType<IdentityRecord>().LastOrDefault() ?? _identity;
                _replayed!.Add(new JournalWrite(LastSequenceNr, batch.Records.RemoveAll(r => r is IdentityRecord)));
                break;
            case RecoveryCompleted:
                _parent.Tell(this switch
                {
                    { _gap: { } gap } => new JournalDamaged($"events before {gap} are missing"),
                    { _read: > 0, _identity: null } => new JournalDamaged("its beginning is missing"),
                    _ => new JournalReplayed(_identity, _replayed!),
                });
                _replayed = null;
                break;
        }
    }

    protected override void OnCommand(object message)
    {
        switch (message)
        {
            case BeginAcceptor m:
                _replica = m.Replica;
                Timers.StartPeriodicTimer("tick", Tick.Instance, _node.Settings.HeartbeatInterval);
                _node.TakesPart = _replica.Acceptor.Admitted;
                if (!_node.TakesPart) _log.WithoutVote();
                Carry(_replica.Begin());
                if (!_writing && _unwritten is null) SayBegun();
                break;
            case PeerMessage m when _replica is not null && Concerns(m): Carry(_replica.Step(Role.Acceptor, m.From, m.Message, _node.Now)); break;
            case Tick:
                Carry(_replica!.Tick(Role.Acceptor, _node.Now));
                Write();
                break;
            case DeleteMessagesFailure m: _log.CutFailed(m.Cause.GetBaseException().Message); break;
        }
    }

    protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr) =>
        _parent.Tell(new NodeFailure($"a journal write failed ({cause.GetBaseException().Message}); what reached the disk is unknown, so the node stops. "
            + "Look at the disk or the database, then start the node again"));

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr) =>
        _parent.Tell(new NodeFailure($"the journal rejected a write ({cause.GetBaseException().Message}), so the node stops. Look at the database, then start the node again"));

    protected override void OnRecoveryFailure(Exception reason, object? message = null)
    {
        var cause = reason.GetBaseException();
        _parent.Tell(cause is JournalCorruptException
            ? new JournalDamaged(cause.Message)
            : new NodeFailure($"the journal can't be read ({cause.Message}): look at the disk or the database, then start the node again"));
    }

    /// <summary>Whether the acceptor handles a message. From a non-member it takes only one that shows that the cluster went on without this node.</summary>
    private bool Concerns(PeerMessage m) =>
        _node.Accepts(m) || (m.ClusterId == _node.ClusterId && _replica!.Acceptor.ShowsMissedLife(m.From, m.Message));

    private void Carry(Ready ready)
    {
        if (ready.Stop == StopReason.JournalLost) _parent.Tell(NodeFailures.JournalLost(_node));
        _node.Send(ready.Send);
        if (!ready.Write.IsEmpty)
        {
            // The identity must survive the deletion of all writes before the base.
            _unwritten = new JournalBatch(ready.Write.Any(r => r is BaseRecord) ? [_node.Identity.ToRecord(_node.Settings.Name), .. ready.Write] : ready.Write);
            Write();
        }

        if (ready.Delete > 0) DeleteMessages(ready.Delete);
        if (_node.TakesPart || !_replica!.Acceptor.Admitted) return;
        _node.TakesPart = true;
        _log.Votes();
    }

    private void Write()
    {
        var isFull = !_hasRoom(LeastRoom);
        if (isFull != _node.Health.IsDiskFull(_node.Self))
        {
            _node.Health.SetDiskFull(_node.Self, isFull);
            _log.DiskRoom(isFull);
        }

        if (isFull || _unwritten is not { } batch) return;
        (_unwritten, _writing) = (null, true);
        var begun = _node.Elapsed;
        PersistAsync(batch, _ =>
        {
            NodeMeter.JournalWrite.Record((_node.Elapsed - begun).TotalSeconds);
            _writing = false;
            SayBegun();
            Carry(_replica!.Written());
        });
    }

    /// <summary>The journal holds what the node starts from, so the supervisor may delete the markers of this start.</summary>
    private void SayBegun()
    {
        if (!_begun) _parent.Tell(new AcceptorBegun());
        _begun = true;
    }
}
