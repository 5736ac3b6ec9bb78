using System.Collections.Immutable;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Configuration;
using Akka.Persistence;
using Akka.Persistence.Journal;

namespace PaxosStore.Node.Journal;

/// <summary>Gives the <see cref="FileJournal"/> its directory.</summary>
internal sealed class FileJournalSetup(DataDirectory directory) : Setup
{
    public DataDirectory Directory => directory;
}

/// <summary>
/// A file-based Akka.Persistence journal for a member's acceptor. Writes block, so it needs a dedicated thread.
/// </summary>
internal sealed class FileJournal(Config config) : AsyncWriteJournal
{
    private static readonly Task<IImmutableList<Exception>> NoneRejected = Task.FromResult<IImmutableList<Exception>>(
        null!
    );

    private static readonly TimeSpan MarkDelay = TimeSpan.FromMilliseconds(100);

    private readonly DataDirectory _directory = Context.System.Settings.Setup.Get<FileJournalSetup>().Value.Directory;
    private readonly int _fileBytes = (int)config.GetByteSize("file-size")!;
    private SegmentLog? _log;
    private ITimer? _idleTimer;
    private IOException? _flushError;

    public override Task<long> ReadHighestSequenceNrAsync(
        string persistenceId,
        long fromSequenceNr,
        CancellationToken cancellationToken
    )
    {
        _log ??= SegmentLog.Open(new SegmentDirectory(DataDirectory.GetJournalPath(_directory.Path)), _fileBytes);
        _idleTimer!.Change(MarkDelay, Timeout.InfiniteTimeSpan);
        return Task.FromResult(_log.Last);
    }

    /// <summary>
    /// Reads durable writes on the thread pool, so that new writes do not wait. Startup reads the files through
    /// <see cref="JournalContents.ReadFiles"/> instead.
    /// </summary>
    public override Task ReplayMessagesAsync(
        IActorContext context,
        string persistenceId,
        long fromSequenceNr,
        long toSequenceNr,
        long max,
        Action<IPersistentRepresentation> recoveryCallback
    ) =>
        Task.Run(() =>
        {
            var disk = new SegmentDirectory(DataDirectory.GetJournalPath(_directory.Path), FileAccess.Read);
            var count = Math.Min(toSequenceNr - fromSequenceNr + 1, max);
            SegmentLog.ReadRange(disk, fromSequenceNr, fromSequenceNr + count - 1, (number, bytes) =>
                recoveryCallback(new Persistent(JournalCodec.Decode(bytes.Span), number, persistenceId))
            );
        });

    protected override Task<IImmutableList<Exception>> WriteMessagesAsync(
        IEnumerable<AtomicWrite> messages,
        CancellationToken cancellationToken
    )
    {
        if (_flushError is not null)
        {
            throw _flushError;
        }

        foreach (var write in messages)
        {
            foreach (var @event in (IImmutableList<IPersistentRepresentation>)write.Payload)
            {
                Append(_log!, @event.SequenceNr, (JournalBatch)@event.Payload);
            }
        }

        _idleTimer!.Change(MarkDelay, Timeout.InfiniteTimeSpan);
        return NoneRejected;
    }

    protected override void PreStart()
    {
        base.PreStart();
        var self = Self;
        var never = Timeout.InfiniteTimeSpan;
        _idleTimer = TimeProvider.System.CreateTimer(
            _ => self.Tell(new Idle(), ActorRefs.NoSender),
            null,
            never,
            never
        );
    }

    protected override bool ReceivePluginInternal(object message)
    {
        if (message is not Idle)
        {
            return false;
        }

        try
        {
            _log?.FlushMark();
        }
        catch (IOException e)
        {
            // No vote depends on the mark. The next write reports the error, which stops the member.
            _flushError = e;
        }

        return true;
    }

    protected override Task DeleteMessagesToAsync(
        string persistenceId,
        long toSequenceNr,
        CancellationToken cancellationToken
    )
    {
        // From now on the last write may hold the only copy of the promise, so its loss must not pass as a torn write.
        _directory.UpdateExtent(extent =>
            extent with
            {
                LastWrite = _log!.Last,
                DeletedThrough = Math.Max(extent.DeletedThrough, toSequenceNr),
            }
        );
        _log!.Truncate(toSequenceNr);
        return Task.CompletedTask;
    }

    protected override void PostStop()
    {
        _idleTimer?.Dispose();
        _log?.Dispose();
        base.PostStop();
    }

    private void Append(SegmentLog log, long number, JournalBatch batch)
    {
        var identity = _directory.Identity;
        var bytes = JournalCodec.Encode(batch);
        if (log.WouldBeginFile(bytes.Length))
        {
            // Every file records its owner, so that startup detects a file from another journal.
            bytes = JournalCodec.Encode(new JournalBatch([identity.Owner.ToRecord(identity.Name), .. batch.Records]));
        }

        log.Append(number, bytes);
        if (log.TailFirst == identity.Extent.Segment)
        {
            return;
        }

        // Losing the newest file would leave no detectable gap, so record it in the identity file before sending a
        // vote.
        _directory.UpdateExtent(extent =>
            extent with
            {
                LastWrite = number,
                Segment = log.TailFirst,
                SegmentBytes = log.TailBytes,
            }
        );
    }

    /// <summary>The journal has had no write for a while.</summary>
    private sealed record Idle : INoSerializationVerificationNeeded;
}
