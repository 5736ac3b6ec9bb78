using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.History;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Storage;
using PaxosStore.Node.Values;

namespace PaxosStore.Node.Snapshots;

/// <summary>
/// Collects the garbage of the value files, writes a snapshot of a pinned state, and releases the pin.
/// </summary>
internal sealed record TakeSnapshot(KvPin Pin, LogBase Base, ValueCollection Collection)
    : INoSerializationVerificationNeeded;

/// <summary>The snapshot is durable, has failed, or was not needed. Only a durable one has a size.</summary>
/// <param name="Bytes">The size of the file, or 0.</param>
/// <param name="MustRepeat">Whether it has failed, or the value files need another collection.</param>
internal sealed record SnapshotTaken(long Bytes, bool MustRepeat = false) : INoSerializationVerificationNeeded;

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

/// <summary>All pieces are stored; the snapshot is verified and durable. The learner closes its value files.</summary>
internal sealed record SnapshotReceived(LogBase Base, KvStateMachine State, long Bytes, ValueAppender Values)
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
    private readonly HistoryWorker? _history;
    private readonly ILogger _log;
    private readonly CancellationToken _stopping;
    private readonly LogThrottle _failures = new(TimeProvider.System);

    // Newest first.
    private readonly List<SnapshotManifest> _manifests;
    private Task _writing = Task.CompletedTask;
    private Task _receiving = Task.CompletedTask;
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
        HistoryWorker? history,
        ILogger log,
        CancellationToken stopping
    )
    {
        _context = context;
        _files = files;
        _disk = disk;
        _history = history;
        _log = log;
        _stopping = stopping;
        _manifests = [.. found];
    }

    /// <inheritdoc/>
    public void Dispose() => _receiver?.Dispose();

    protected override void PostStop()
    {
        _context.SnapshotWork = Task.WhenAll(_writing, _receiving, _deleting);
        Dispose();
    }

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
        var existing = _manifests.Find(s => s.Slot == view.AppliedSlot);
        if (view.AppliedSlot == 0 || (existing is not null && _files.Values.Bytes == 0))
        {
            m.Pin.Dispose();
            RecordOutcome(error: null);
            requester.Tell(new SnapshotTaken(0));
            return;
        }

        MakeRoom(view.SnapshotBytes);
        _writingBytes = view.SnapshotBytes;
        var after = Task.WhenAll(_deleting, _history?.FlushAsync() ?? Task.CompletedTask);
        _writing = WriteAsync(m, existing, GetKeptValueFiles(), after)
            .PipeTo(
                Self,
                ActorRefs.NoSender,
                manifest => new Written(requester, m.Collection, view.AppliedSlot, manifest, Error: null),
                error => new Written(requester, m.Collection, view.AppliedSlot, null, error.GetBaseException().Message)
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
        _disk.Measure().FitsBeside(snapshotBytes, _writingBytes + _manifests.Sum(manifest => manifest.FileBytes));

    /// <summary>Returns the new snapshot, or null if one of that slot exists, and keeps no file needlessly.</summary>
    private async Task<SnapshotManifest?> WriteAsync(
        TakeSnapshot m,
        SnapshotManifest? existing,
        IReadOnlySet<int> kept,
        Task after
    )
    {
        using (m.Pin)
        {
            await after.WaitAsync(_stopping).ConfigureAwait(false);
            return await OwnThread.RunAsync(Write, _stopping).ConfigureAwait(false);
        }

        SnapshotManifest? Write()
        {
            Collect(m.Collection, kept);
            var isAsGood = existing is not null && !_files.Values.HasRetired(existing.Locations.Files);
            return isAsGood ? null : _files.Write(m.Pin.View, m.Base, _disk, _stopping);
        }
    }

    /// <summary>The snapshot goes on even if this fails.</summary>
    private void Collect(ValueCollection collection, IReadOnlySet<int> kept)
    {
        try
        {
            collection.Run(kept, () => _disk.Measure().CleaningBytes, _stopping);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogCleaningFailure(e);
        }
    }

    private void LogCleaningFailure(Exception error)
    {
        if (!_stopping.IsCancellationRequested && _failures.ShouldLog("cleaning"))
        {
            _log.CleaningFailed(error.Message);
        }
    }

    private HashSet<int> GetKeptValueFiles() => [.. _manifests.SelectMany(manifest => manifest.Locations.Files)];

    private void OnWritten(Written m)
    {
        _writingBytes = 0;
        if (m.Manifest is { } manifest)
        {
            _log.SnapshotWritten(manifest.Slot, manifest.FileBytes);
            Add(manifest);
        }

        if (m.Error is null)
        {
            RecordOutcome(error: null);
            if (m.Collection.HasErased)
            {
                Keep(1);
            }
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

        m.Requester.Tell(
            new SnapshotTaken(m.Manifest?.FileBytes ?? 0, m.Error is not null || m.Collection.IsUnfinished)
        );
    }

    private void RecordOutcome(string? error)
    {
        _context.Facts.Update(facts => facts with { SnapshotError = error });
        _disk.RecordSnapshot(hasFailed: error is not null);
    }

    private void Add(SnapshotManifest manifest)
    {
        _manifests.RemoveAll(other => other.Slot == manifest.Slot);
        _manifests.Add(manifest);
        _manifests.Sort((a, b) => b.Slot.CompareTo(a.Slot));
        Keep(Generations);
        SweepInBackground();
    }

    /// <summary>Deletes all but the newest snapshots, and truncates the log up to the oldest of those.</summary>
    private void Keep(int count)
    {
        if (_manifests.Count < count)
        {
            return;
        }

        foreach (var old in _manifests[count..])
        {
            _manifests.Remove(old);
            RunInBackground(() => Delete(old.Slot));
            SweepInBackground();
        }

        _context.Routes.Send(new Outgoing(_context.Self, Role.Acceptor, new Truncate(_manifests[^1].Base)));
    }

    /// <summary>
    /// Deletes the value files that are retired by now, and that no snapshot needs. A later snapshot can't need them.
    /// </summary>
    private void SweepInBackground()
    {
        var unused = _files.Values.FindUnused(GetKeptValueFiles());
        if (unused.Count > 0)
        {
            RunInBackground(() => Delete(unused));
        }
    }

    private void Delete(List<ValueFile> files)
    {
        try
        {
            files.ForEach(_files.Values.Delete);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogCleaningFailure(e);
        }
    }

    private void RunInBackground(Action deletion) =>
        _deleting = _deleting.ContinueWith(
            _ => deletion(),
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
            || request.Index >= manifest.TransferPieces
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
                var piece = new SnapshotPiece(
                    manifest.Base,
                    manifest.TransferPieces,
                    request.Index,
                    manifest.Sha256,
                    data
                );
                _context.Routes.Send(new Outgoing(m.To, Role.Learner, piece));
            }
            catch (SnapshotCorruptException e)
            {
                self.Tell(new Damaged(m.To, manifest, e.Message), learner);
            }
            catch (KvException)
            {
                // The snapshot has been deleted, or a value is damaged. A new snapshot would have that value too.
                _context.Routes.Send(new Outgoing(m.To, Role.Learner, new SnapshotGone(new Slot(manifest.Slot))));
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
            DropReceiver();
            var bytes = (long)piece.Count * SnapshotFiles.PieceBytes;
            if (_writingBytes > 0 && !FitsBesideOthers(bytes))
            {
                learner.Tell(new SnapshotRejected("it has no room until this member has written its own"));
                return;
            }

            MakeRoom(bytes);
            _receiver = new SnapshotReceiver(piece, _files.Values, _deleting, () =>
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
        _receiving = receiver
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
            DropReceiver();
        }
    }

    private void DropReceiver()
    {
        _receiver?.Dispose();
        _receiver = null;
        SweepInBackground();
    }

    private void OnPieceProcessed(PieceProcessed m)
    {
        var slot = m.Piece.Base.Through.Number;
        var count = m.Piece.Count;
        if (m.Error.Length > 0 || _receiver is not { } receiver)
        {
            DropReceiver();
            m.Learner.Tell(new SnapshotRejected(m.Error));
        }
        else if (m.Completed is { } completed)
        {
            _receiver = null;
            RecordOutcome(error: null);
            Add(completed.Manifest);
            m.Learner.Tell(
                new SnapshotReceived(m.Piece.Base, completed.State, completed.Manifest.FileBytes, completed.Values)
            );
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
            _receiving = Task.Run(receiver.Complete)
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

    private sealed record Written(
        IActorRef Requester,
        ValueCollection Collection,
        long Slot,
        SnapshotManifest? Manifest,
        string? Error
    ) : INoSerializationVerificationNeeded;

    private sealed record PieceProcessed(
        IActorRef Learner,
        SnapshotPiece Piece,
        CompletedSnapshot? Completed,
        string Error
    ) : INoSerializationVerificationNeeded;
}
