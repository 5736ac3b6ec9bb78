using Akka.Actor;
using Akka.Persistence;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Actors;

/// <summary>Starts the acceptor, which was built from the journal and the snapshots.</summary>
internal sealed record StartAcceptor(Roles Roles) : INoSerializationVerificationNeeded;

/// <summary>The member must stop; the reason is a message for the operator.</summary>
internal sealed record MemberFailure(string Reason) : INoSerializationVerificationNeeded;

/// <summary>A peer has shown that the journal went back in time, or belongs to a member that was replaced.</summary>
internal sealed record JournalOutdated : INoSerializationVerificationNeeded;

/// <summary>
/// Drives <see cref="Roles.Acceptor"/> and writes its journal. A failed or rejected write stops the member,
/// because the content of the disk is then unknown. A full disk, or a database that is known to be down, only
/// delays the write.
/// </summary>
internal sealed class AcceptorActor : UntypedPersistentActor
{
    // A write that lacks disk space normally waits only until a snapshot has freed the journal. A large snapshot takes
    // a while, so such a wait alone reports the disk as full only after this time.
    private static readonly TimeSpan MaxWaitForFreeSpace = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan DeletionRetryDelay = TimeSpan.FromSeconds(5);

    private readonly MemberContext _context;
    private readonly IActorRef _parent;
    private readonly DiskSpace _disk;
    private readonly ILogger _log;
    private readonly IJournalTable? _table;

    private IActorRef _catchUp = ActorRefs.Nobody;
    private Roles? _roles;
    private JournalBatch? _unwritten;
    private TimeSpan _hadFreeSpaceAt;
    private (long Through, TimeSpan RetryAt)? _failedDeletion;
    private bool _isWriting;
    private bool _hasStarted;
    private bool _hasWarnedOfOtherCluster;

    public AcceptorActor(MemberContext context, IActorRef parent, DiskSpace disk, ILogger log)
    {
        _context = context;
        _parent = parent;
        _disk = disk;
        _log = log;
        _table = context.Settings.Sql?.OpenTable(Context.System.Settings.Config);
    }

    public override string PersistenceId => field ??= _context.Identity.PersistenceId;

    /// <summary>
    /// Disables replay. Startup has already read the journal, so the actor needs only the last sequence number.
    /// </summary>
    public override Recovery Recovery => Recovery.None;

    protected override void OnRecover(object message)
    {
        if (message is RecoveryCompleted)
        {
            PublishLastWrite();
        }
    }

    protected override void OnCommand(object message)
    {
        switch (message)
        {
            case StartAcceptor m:
                Start(m.Roles);
                break;
            case PeerMessage m when _roles is not null && _context.Routes.Accepts(m):
                Dispatch(_roles.Step(Role.Acceptor, m.From, m.Message, _context.Now));
                break;
            case PeerMessage m when _roles is not null && !_hasWarnedOfOtherCluster && IsFromStranger(m):
                _hasWarnedOfOtherCluster = true;
                _log.OtherCluster(m.From.Value, m.ClusterId, _context.ClusterId);
                break;
            case Tick:
                Dispatch(_roles!.Tick(Role.Acceptor, _context.Now));
                Write();
                RetryDeletion();
                _context.Facts.Update(facts => facts.CompareDisks(_context.Self, _context.Newest));
                PublishDoneVersion();
                break;
            case RenewJournal when _context.Settings.Sql is null:
                Journal.Tell(message);
                break;
            case DeleteMessagesFailure m:
                _log.JournalTruncationFailed(m.Cause.GetBaseException().Message);
                _failedDeletion = (m.ToSequenceNr, _context.Elapsed + DeletionRetryDelay);
                _context.Facts.Update(facts => facts with { JournalDeleteError = m.Cause.GetBaseException().Message });
                break;
            case DeleteMessagesSuccess:
                _context.Facts.Update(facts => facts with { JournalDeleteError = null });
                break;
        }
    }

    protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr) =>
        _parent.Tell(
            new MemberFailure(
                $"a journal write failed ({cause.GetBaseException().Message}); what reached the disk is "
                    + "unknown, so the member stops. Check the disk or the database, then start the member again"
            )
        );

    protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr) =>
        _parent.Tell(
            new MemberFailure(
                $"the journal rejected a write ({cause.GetBaseException().Message}), so the member stops. Check "
                    + "the database, then start the member again"
            )
        );

    protected override void OnRecoveryFailure(Exception reason, object? message = null)
    {
        var cause = reason.GetBaseException();
        _parent.Tell(
            new MemberFailure(
                $"the journal can't be read ({cause.Message}): check the disk or the database, then start the "
                    + "member again"
            )
        );
    }

    private void Start(Roles roles)
    {
        _roles = roles;
        _hadFreeSpaceAt = _context.Elapsed;
        var journal = Journal;
        _catchUp = Context.ActorOf(Props.Create(() => new CatchUpActor(_context, journal, _log)), "catch-up");
        var isVoter = roles.Acceptor.Configurations.IsVoterInAll(_context.Self);
        _context.Facts.Update(facts => facts with { MayVote = isVoter });
        Dispatch(roles.Begin());
        if (!_isWriting && _unwritten is null)
        {
            NotifyStarted();
        }
    }

    private void Dispatch(RoleOutput output)
    {
        if (output.Stop == StopReason.Outdated)
        {
            // This journal is an old copy, and the roles already ignore all input. Keep the process alive a little
            // longer, so that its log checksums still reach the peers. A peer that holds writes which this member has
            // lost can then notice that their logs differ.
            var delay = _context.Settings.ElectionTimeout;
            Context.System.Scheduler.ScheduleTellOnce(delay, _parent, new JournalOutdated(), Self);
        }

        _context.Routes.Send(output.MessagesToSend);
        if (!output.RecordsToWrite.IsEmpty)
        {
            // A BaseRecord allows the deletion of earlier writes, including the one that names the journal's owner.
            // Repeat that identity here, or the next start could not tell whose journal this is.
            _unwritten = new JournalBatch(
                output.RecordsToWrite.Any(r => r is BaseRecord)
                    ? [_context.Identity.ToRecord(_context.Settings.Name), .. output.RecordsToWrite]
                    : output.RecordsToWrite
            );
            Write();
        }

        if (output.EntriesToServe is { } read)
        {
            _catchUp.Tell(new ServeEntries(read));
        }

        Delete(output.DeleteThroughWrite);
    }

    /// <summary>
    /// Returns whether to warn that another cluster has contacted this member. After a recovery or a restore, the old
    /// members do so until they are fenced, and the warning's advice would be wrong for them.
    /// </summary>
    private bool IsFromStranger(PeerMessage message) =>
        message.ClusterId != _context.ClusterId && _context.View.Cluster.FormerMembers.IsEmpty;

    private void Delete(long through)
    {
        if (through == 0)
        {
            return;
        }

        _failedDeletion = null;
        if (_table is null)
        {
            DeleteMessages(through);
            return;
        }

        _table
            .TruncateAsync(PersistenceId, through)
            .PipeTo(
                Self,
                success: () => new DeleteMessagesSuccess(through),
                failure: error => new DeleteMessagesFailure(error, through)
            );
    }

    /// <summary>
    /// Repeats a failed deletion of old journal writes. The next snapshot would delete them too, but it may not fit on
    /// the disk until they are gone.
    /// </summary>
    private void RetryDeletion()
    {
        if (_failedDeletion is var (through, retryAt) && _context.Elapsed >= retryAt)
        {
            Delete(through);
        }
    }

    private void PublishLastWrite() =>
        _context.Facts.Update(LastSequenceNr, static (facts, write) => facts with { LastWrite = write });

    private void PublishDoneVersion()
    {
        _context.RecordDone(_roles!.Acceptor.DoneVersion);
        if (
            !_context.Facts.Value.MayVote
            && _context.Newest is var newest
            && newest.IsVoter(_context.Self)
            && newest.Version <= _context.Facts.Value.DoneVersion
        )
        {
            _context.Facts.Update(facts => facts with { MayVote = true });
            _log.Votes();
        }
    }

    private void Write()
    {
        var usage = _disk.RecordJournal(_roles!.JournalBytes, _roles.PinnedBytes);
        var bytes = _unwritten?.Records.Sum(record => record.Size) ?? 0;
        var hasFreeSpace = StoragePolicy.MayWrite(usage, bytes, _roles.IsTruncating);
        _roles.MaxBacklogBytes = StoragePolicy.GetMaxBacklog(usage);
        PublishDiskLevel(usage, hasFreeSpace);
        if (!hasFreeSpace)
        {
            Delete(_roles.TakeReplacedWrites());
            return;
        }

        if (_context.Facts.Value.IsDatabaseDown || _unwritten is not { } batch)
        {
            return;
        }

        _unwritten = null;
        _isWriting = true;
        var startedAt = _context.Elapsed;
        PersistAsync(batch, _ =>
        {
            _context.Metrics.RecordJournalWrite(_context.Elapsed - startedAt);
            _isWriting = false;
            PublishLastWrite();
            NotifyStarted();
            Dispatch(_roles!.OnWritten());
        });
    }

    private void PublishDiskLevel(DiskUsage usage, bool hasFreeSpace)
    {
        _hadFreeSpaceAt = hasFreeSpace ? _context.Elapsed : _hadFreeSpaceAt;
        var level = StoragePolicy.GetLevel(usage);
        if (
            !hasFreeSpace
            && (level == DiskLevel.RefusesData || _context.Elapsed - _hadFreeSpaceAt > MaxWaitForFreeSpace)
        )
        {
            level = DiskLevel.Full;
        }

        if (level == _context.Facts.Value.DiskLevel)
        {
            return;
        }

        _context.Facts.Update(level, (facts, level) =>
            (facts with { DiskLevel = level }).CompareDisks(_context.Self, _context.Newest)
        );
        switch (level)
        {
            case DiskLevel.Ample:
                _log.DiskHasSpace();
                break;
            case DiskLevel.Short:
                _log.DiskShort(usage.FreeBytes);
                break;
            case DiskLevel.RefusesData:
                _log.DiskRefusesData(usage.FreeBytes, usage.JournalBytes);
                break;
            default:
                _log.DiskFull(usage.FreeBytes, usage.JournalBytes);
                break;
        }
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
