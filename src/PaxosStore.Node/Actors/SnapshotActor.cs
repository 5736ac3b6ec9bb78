using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Actors;

/// <summary>Writes a snapshot of a pinned state, then releases the pin.</summary>
internal sealed record TakeSnapshot(KvPin Pin, LogBase Base) : INoSerializationVerificationNeeded;

/// <summary>The snapshot is durable, has failed, or was not needed. Only a durable one has a size.</summary>
internal sealed record SnapshotTaken(long Bytes, bool HasFailed = false) : INoSerializationVerificationNeeded;

/// <summary>The disk needs the room of the older snapshot and of its log.</summary>
internal sealed record KeepOneSnapshot : INoSerializationVerificationNeeded
{
    public static readonly KeepOneSnapshot Instance = new();
}

/// <summary>A stored snapshot or the journal is damaged, so the learner must request a new snapshot.</summary>
internal sealed record SnapshotNeeded : INoSerializationVerificationNeeded;

/// <summary>Sends a piece of a snapshot to another member.</summary>
internal sealed record ServeSnapshotPiece(MemberId To, SnapshotRequest Request) : INoSerializationVerificationNeeded;

/// <summary>Stores a piece that the learner has requested.</summary>
internal sealed record ReceiveSnapshotPiece(SnapshotPiece Piece) : INoSerializationVerificationNeeded;

/// <summary>The piece is stored; the learner may hand over the next one.</summary>
/// <param name="StateBytes">The memory of the state that the pieces so far have built.</param>
internal sealed record SnapshotPieceStored(long StateBytes) : INoSerializationVerificationNeeded;

/// <summary>All pieces are stored; the snapshot is verified and durable.</summary>
internal sealed record SnapshotReceived(LogBase Base, KvStateMachine State, long Bytes)
    : INoSerializationVerificationNeeded;

/// <summary>The member needs no more pieces of the snapshot that it was receiving.</summary>
internal sealed record SnapshotObsolete : INoSerializationVerificationNeeded;

/// <summary>The received pieces are unusable.</summary>
internal sealed record SnapshotRejected(string Reason) : INoSerializationVerificationNeeded;

/// <summary>
/// Writes snapshots in the background and transfers them to and from peers. It keeps two snapshots and truncates the
/// log only up to the older one, so the member can recover if the newer one is damaged. When room is short, it gives up
/// the older one.
/// </summary>
internal sealed class SnapshotActor : UntypedActor, IDisposable
{
    private const int Generations = 2;

    private readonly MemberContext _context;
    private readonly SnapshotFiles _files;
    private readonly DiskSpace _disk;
    private readonly ILogger _log;
    private readonly CancellationToken _stopping;
    private readonly LogThrottle _failures = new(TimeProvider.System);

    // Newest first.
    private readonly List<SnapshotManifest> _manifests;
    private Task _deleting = Task.CompletedTask;
    private long _writingBytes;
    private SnapshotReceiver? _receiver;
    private bool _isReceiverBusy;
    private bool _isReceiverObsolete;

    public SnapshotActor(
        MemberContext context,
        SnapshotFiles files,
        IReadOnlyList<SnapshotManifest> found,
        DiskSpace disk,
        ILogger log,
        CancellationToken stopping
    )
    {
        _context = context;
        _files = files;
        _disk = disk;
        _log = log;
        _stopping = stopping;
        _manifests = [.. found];
    }

    /// <inheritdoc/>
    public void Dispose() => _receiver?.Dispose();

    protected override void PostStop() => Dispose();

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case TakeSnapshot m:
                Take(m);
                break;
            case Written m:
                OnWritten(m);
                break;
            case KeepOneSnapshot:
                Keep(1);
                break;
            case ServeSnapshotPiece m:
                Serve(m);
                break;
            case Damaged m:
                OnDamaged(m);
                break;
            case ReceiveSnapshotPiece m:
                Receive(m.Piece);
                break;
            case PieceProcessed m:
                _isReceiverBusy = false;
                OnPieceProcessed(m);
                DropObsoleteReceiver();
                break;
            case SnapshotObsolete:
                _isReceiverObsolete = true;
                DropObsoleteReceiver();
                break;
        }
    }

    // Local snapshots.

    private void Take(TakeSnapshot m)
    {
        var requester = Sender;
        var view = m.Pin.View;
        if (view.AppliedSlot == 0 || _manifests.Any(s => s.Slot == view.AppliedSlot))
        {
            m.Pin.Dispose();
            RecordOutcome(error: null);
            requester.Tell(new SnapshotTaken(0));
            return;
        }

        MakeRoom(view.SnapshotBytes);
        _writingBytes = view.SnapshotBytes;
        var after = Task.WhenAll(_deleting, _context.History?.FlushAsync() ?? Task.CompletedTask);
        WriteAsync(_files, m.Pin, m.Base, _disk, after, _stopping)
            .PipeTo(
                Self,
                ActorRefs.NoSender,
                manifest => new Written(requester, view.AppliedSlot, manifest, ""),
                error => new Written(requester, view.AppliedSlot, null, error.GetBaseException().Message)
            );
    }

    private void MakeRoom(long snapshotBytes)
    {
        if (!FitsBesideOthers(snapshotBytes))
        {
            Keep(1);
        }
    }

    private bool FitsBesideOthers(long snapshotBytes) =>
        _disk.Measure().FitsBeside(snapshotBytes, _writingBytes + _manifests.Sum(manifest => manifest.Bytes));

    /// <summary>Writes and verifies a snapshot of a pinned state, then releases the pin.</summary>
    /// <param name="files">The snapshots.</param>
    /// <param name="pin">The state.</param>
    /// <param name="covers">The part of the log that the snapshot replaces.</param>
    /// <param name="disk">The disk.</param>
    /// <param name="after">Completes when the snapshot may begin.</param>
    /// <param name="cancellation">Ends the snapshot.</param>
    public static async Task<SnapshotManifest> WriteAsync(
        SnapshotFiles files,
        KvPin pin,
        LogBase covers,
        DiskSpace disk,
        Task after,
        CancellationToken cancellation
    )
    {
        using (pin)
        {
            await after.ConfigureAwait(false);
            return await OwnThread.RunAsync(Write, cancellation).ConfigureAwait(false);
        }

        SnapshotManifest Write()
        {
            using var writer = files.Create(covers.Through.Number, pin.View.SnapshotBytes, disk);
            using var digest = KvSnapshot.NewHash();
            var dutyCycle = new DutyCycle();
            foreach (var piece in KvSnapshot.Write(pin.View, SnapshotFiles.PieceBytes, digest))
            {
                writer.Add(piece.Span);
                cancellation.ThrowIfCancellationRequested();
                if (!disk.Budget.NeedsSnapshot)
                {
                    dutyCycle.Pause(cancellation);
                }
            }

            return writer.Complete(covers, digest.GetHashAndReset(), pin.View);
        }
    }

    private void OnWritten(Written m)
    {
        _writingBytes = 0;
        if (m.Manifest is { } manifest)
        {
            _log.SnapshotWritten(manifest.Slot, manifest.Bytes);
            RecordOutcome(error: null);
            Add(manifest);
        }
        else if (!_stopping.IsCancellationRequested)
        {
            // A stop cancels the snapshot, which says nothing about the disk.
            if (_failures.ShouldLog("snapshot"))
            {
                _log.SnapshotFailed(m.Slot, m.Error);
            }

            RecordOutcome(m.Error);
        }

        m.Requester.Tell(new SnapshotTaken(m.Manifest?.Bytes ?? 0, HasFailed: m.Manifest is null));
    }

    private void RecordOutcome(string? error)
    {
        _context.Status.SnapshotError = error;
        _disk.RecordSnapshot(hasFailed: error is not null);
    }

    private void Add(SnapshotManifest manifest)
    {
        _manifests.RemoveAll(other => other.Slot == manifest.Slot);
        _manifests.Add(manifest);
        _manifests.Sort((a, b) => b.Slot.CompareTo(a.Slot));
        Keep(Generations);
    }

    /// <summary>Deletes all but the newest snapshots, and truncates the log up to the oldest of those.</summary>
    private void Keep(int count)
    {
        if (_manifests.Count < count)
        {
            return;
        }

        foreach (var old in _manifests.Skip(count))
        {
            DeleteInBackground(old.Slot);
        }

        _manifests.RemoveRange(count, _manifests.Count - count);
        _context.Routes.Send(new Outgoing(_context.Self, Role.Acceptor, new Truncate(_manifests[^1].Base)));
    }

    private void DeleteInBackground(long slot) =>
        _deleting = _deleting.ContinueWith(
            _ => Delete(slot),
            CancellationToken.None,
            TaskContinuationOptions.None,
            TaskScheduler.Default
        );

    private void Delete(long slot)
    {
        try
        {
            _files.Delete(slot);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _log.SnapshotNotDeleted(slot, e.Message);
        }
    }

    // Snapshot transfers.

    private void Serve(ServeSnapshotPiece m)
    {
        var request = m.Request;
        var manifest =
            request.Slot == Slot.Zero
                ? _manifests.FirstOrDefault()
                : _manifests.Find(s => s.Slot == request.Slot.Number);
        if (
            manifest is null
            || manifest.Slot <= request.Above.Number
            || request.Index < 0
            || request.Index >= manifest.Pieces
        )
        {
            _context.Routes.Send(new Outgoing(m.To, Role.Learner, new SnapshotGone(request.Slot)));
            return;
        }

        var self = Self;
        var learner = Sender;
        Task.Run(() =>
        {
            try
            {
                var data = _files.ReadPiece(manifest, request.Index);
                var piece = new SnapshotPiece(manifest.Base, manifest.Pieces, request.Index, manifest.Sha256, data);
                _context.Routes.Send(new Outgoing(m.To, Role.Learner, piece));
            }
            catch (SnapshotCorruptException e)
            {
                self.Tell(new Damaged(m.To, manifest, e.Message), learner);
            }
        });
    }

    // A damaged snapshot is not offered again and does not count as a generation. Its file stays for inspection.
    private void OnDamaged(Damaged m)
    {
        if (_manifests.Remove(m.Manifest))
        {
            _log.SnapshotDamaged(m.Error);
            Sender.Tell(new SnapshotNeeded());
        }

        _context.Routes.Send(new Outgoing(m.Peer, Role.Learner, new SnapshotGone(new Slot(m.Manifest.Slot))));
    }

    private void Receive(SnapshotPiece piece)
    {
        var learner = Sender;
        if (piece.Index == 0)
        {
            _receiver?.Dispose();
            _receiver = null;
            var bytes = (long)piece.Count * SnapshotFiles.PieceBytes;
            if (_writingBytes > 0 && !FitsBesideOthers(bytes))
            {
                learner.Tell(new SnapshotRejected("it has no room until this member has written its own"));
                return;
            }

            MakeRoom(bytes);
            _receiver = new SnapshotReceiver(piece, _deleting, () =>
                _files.Create(piece.Base.Through.Number, bytes, _disk)
            );
            _isReceiverObsolete = false;
        }

        if (_receiver is not { } receiver)
        {
            learner.Tell(new SnapshotRejected("its beginning is missing"));
            return;
        }

        _isReceiverBusy = true;
        receiver
            .AddAsync(piece)
            .PipeTo(
                Self,
                ActorRefs.NoSender,
                () => new PieceProcessed(learner, piece, null, ""),
                error => new PieceProcessed(learner, piece, null, error.GetBaseException().Message)
            );
    }

    /// <summary>Frees an unfinished transfer, which can hold almost a second state.</summary>
    private void DropObsoleteReceiver()
    {
        if (_isReceiverObsolete && !_isReceiverBusy)
        {
            _receiver?.Dispose();
            _receiver = null;
        }
    }

    private void OnPieceProcessed(PieceProcessed m)
    {
        var slot = m.Piece.Base.Through.Number;
        var count = m.Piece.Count;
        if (m.Error.Length > 0 || _receiver is not { } receiver)
        {
            _receiver?.Dispose();
            _receiver = null;
            m.Learner.Tell(new SnapshotRejected(m.Error));
        }
        else if (m.Completed is { } completed)
        {
            _receiver = null;
            RecordOutcome(error: null);
            Add(completed.Manifest);
            m.Learner.Tell(new SnapshotReceived(m.Piece.Base, completed.State, completed.Manifest.Bytes));
        }
        else
        {
            if (m.Piece.Index % Math.Max(1, count / 10) == 0)
            {
                _log.SnapshotPiece(slot, m.Piece.Index + 1, count);
            }

            m.Learner.Tell(new SnapshotPieceStored(receiver.StateBytes));
            if (m.Piece.Index + 1 < count)
            {
                return;
            }

            _isReceiverBusy = true;
            Task.Run(receiver.Complete)
                .PipeTo(
                    Self,
                    ActorRefs.NoSender,
                    done => new PieceProcessed(m.Learner, m.Piece, done, ""),
                    error => new PieceProcessed(m.Learner, m.Piece, null, error.GetBaseException().Message)
                );
        }
    }

    private sealed record Damaged(MemberId Peer, SnapshotManifest Manifest, string Error)
        : INoSerializationVerificationNeeded;

    private sealed record Written(IActorRef Requester, long Slot, SnapshotManifest? Manifest, string Error)
        : INoSerializationVerificationNeeded;

    private sealed record PieceProcessed(
        IActorRef Learner,
        SnapshotPiece Piece,
        CompletedSnapshot? Completed,
        string Error
    ) : INoSerializationVerificationNeeded;
}

/// <summary>A complete snapshot from a peer: its state, and its manifest on this member's disk.</summary>
internal sealed record CompletedSnapshot(SnapshotManifest Manifest, KvStateMachine State);

/// <summary>
/// Receives the pieces of one snapshot. Each piece goes to the file and into the state that is being built.
/// </summary>
/// <param name="first">The first piece.</param>
/// <param name="after">Completes when the file may be created.</param>
/// <param name="create">Creates the file.</param>
internal sealed class SnapshotReceiver(SnapshotPiece first, Task after, Func<SnapshotWriter> create) : IDisposable
{
    private readonly KvSnapshotReader _reader = new();
    private SnapshotWriter? _writer;

    /// <inheritdoc cref="KvSnapshotReader.StateBytes"/>
    public long StateBytes => _reader.StateBytes;

    /// <summary>Stores a piece on one thread, and decodes it on another.</summary>
    /// <exception cref="FormatException">The pieces are not a snapshot.</exception>
    /// <exception cref="IOException">The disk has no room, or has failed.</exception>
    public async Task AddAsync(SnapshotPiece piece)
    {
        await after.ConfigureAwait(false);
        var stored = Task.Run(() => (_writer ??= create()).Add(piece.Data.Span));
        await Task.WhenAll(stored, Task.Run(() => _reader.Add(piece.Data.Span))).ConfigureAwait(false);
    }

    /// <summary>Verifies the snapshot after its last piece and makes it durable.</summary>
    /// <exception cref="FormatException">The pieces are not the whole snapshot.</exception>
    public CompletedSnapshot Complete()
    {
        using (this)
        {
            var state = _reader.Complete();
            if (state.View.AppliedSlot != first.Base.Through.Number)
            {
                throw new FormatException(
                    $"the snapshot is for slot {state.View.AppliedSlot}, not {first.Base.Through}"
                );
            }

            return new CompletedSnapshot(_writer!.Complete(first.Base, first.Digest), state);
        }
    }

    public void Dispose()
    {
        _reader.Dispose();
        _writer?.Dispose();
    }
}
