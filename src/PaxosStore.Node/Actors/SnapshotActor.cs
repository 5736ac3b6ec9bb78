using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Watch;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Actors;

/// <summary>Writes a snapshot of a pinned state, then releases the pin.</summary>
internal sealed record TakeSnapshot(KvPin Pin, LogBase Base);

/// <summary>The snapshot is durable, or failed (0 bytes).</summary>
internal sealed record SnapshotTaken(long Slot, long Bytes);

/// <summary>Sends a piece of a snapshot to another node.</summary>
internal sealed record ServePiece(NodeId To, SnapshotRequest Request);

/// <summary>Stores a piece that the learner has requested.</summary>
internal sealed record ReceivePiece(SnapshotPiece Piece);

/// <summary>The piece is stored; the learner may request the next one.</summary>
internal sealed record PieceStored(SnapshotPiece Piece);

/// <summary>All pieces are stored; the snapshot is verified and durable.</summary>
internal sealed record SnapshotReceived(LogBase Base, KvStateMachine State, long Bytes);

/// <summary>The received pieces are unusable.</summary>
internal sealed record SnapshotUseless(string Reason);

/// <summary>
/// Writes snapshots in the background and transfers them to and from peers. It keeps two snapshots and truncates the
/// log only up to the older one, so the node can recover if the newer one is damaged.
/// </summary>
internal sealed class SnapshotActor : UntypedActor, IDisposable
{
    private const int Generations = 2;

    private readonly NodeContext _node;
    private readonly SnapshotFiles _files;
    private readonly Func<long, bool> _hasRoom;
    private readonly ILogger _log;
    private readonly CancellationToken _stopping;

    // Newest first.
    private readonly List<SnapshotManifest> _sealed;
    private SnapshotIntake? _intake;

    public SnapshotActor(
        NodeContext node,
        SnapshotFiles files,
        IReadOnlyList<SnapshotManifest> found,
        Func<long, bool> hasRoom,
        ILogger log,
        CancellationToken stopping
    )
    {
        _node = node;
        _files = files;
        _hasRoom = hasRoom;
        _log = log;
        _stopping = stopping;
        _sealed = [.. found];
    }

    /// <inheritdoc/>
    public void Dispose() => _intake?.Dispose();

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
            case ServePiece m:
                Serve(m);
                break;
            case ReceivePiece m:
                Receive(m.Piece);
                break;
            case Taken m:
                OnTaken(m);
                break;
        }
    }

    // Local snapshots.

    private void Take(TakeSnapshot m)
    {
        var asker = Sender;
        var view = m.Pin.View;
        if (view.AppliedSlot == 0 || _sealed.Any(s => s.Slot == view.AppliedSlot) || !_hasRoom(view.HistoryBytes * 2))
        {
            m.Pin.Dispose();
            asker.Tell(new SnapshotTaken(view.AppliedSlot, 0));
            return;
        }

        Task.Run(() => WriteAsync(_files, m.Pin, m.Base, _stopping))
            .PipeTo(
                Self,
                ActorRefs.NoSender,
                manifest => new Written(asker, view.AppliedSlot, manifest, ""),
                error => new Written(asker, view.AppliedSlot, null, error.GetBaseException().Message)
            );
    }

    /// <summary>Writes a snapshot of a pinned state.</summary>
    public static async Task<SnapshotManifest> WriteAsync(
        SnapshotFiles files,
        KvPin pin,
        LogBase covers,
        CancellationToken cancellation
    )
    {
        using (pin)
        {
            using var writer = files.Create(covers.Through.Number);
            using var digest = KvSnapshot.NewHash();
            var pace = new DutyCycle();
            foreach (var piece in KvSnapshot.Write(pin.View, SnapshotFiles.PieceBytes, digest))
            {
                writer.Add(piece.Span);
                await pace.RestAsync(cancellation).ConfigureAwait(false);
            }

            return writer.Complete(covers, digest.GetHashAndReset(), pin.View);
        }
    }

    private void OnWritten(Written m)
    {
        m.Asker.Tell(new SnapshotTaken(m.Slot, m.Manifest?.Bytes ?? 0));
        if (m.Manifest is not { } manifest)
        {
            _log.SnapshotFailed(m.Slot, m.Error);
            Forget(m.Slot);
            return;
        }

        _log.SnapshotWritten(manifest.Slot, manifest.Bytes);
        Add(manifest);
        if (_sealed.Count >= Generations)
        {
            _node.Send(new Outgoing(_node.Self, Role.Acceptor, new Truncate(_sealed[Generations - 1].Base)));
        }
    }

    private void Add(SnapshotManifest manifest)
    {
        _sealed.Add(manifest);
        _sealed.Sort((a, b) => b.Slot.CompareTo(a.Slot));
        Prune();
    }

    private void Prune()
    {
        foreach (var old in _sealed.Skip(Generations))
        {
            Forget(old.Slot);
        }

        if (_sealed.Count > Generations)
        {
            _sealed.RemoveRange(Generations, _sealed.Count - Generations);
        }
    }

    private void Forget(long slot) =>
        Task.Run(() => _files.Delete(slot))
            .ContinueWith(
                failed => _log.SnapshotNotDeleted(slot, failed.Exception!.GetBaseException().Message),
                CancellationToken.None,
                TaskContinuationOptions.OnlyOnFaulted,
                TaskScheduler.Default
            );

    // Snapshot transfers.

    private void Serve(ServePiece m)
    {
        var request = m.Request;
        var manifest =
            request.Slot == Slot.Zero ? _sealed.FirstOrDefault() : _sealed.Find(s => s.Slot == request.Slot.Number);
        if (
            manifest is null
            || manifest.Slot <= request.Above.Number
            || request.Index < 0
            || request.Index >= manifest.Pieces
        )
        {
            _node.Send(new Outgoing(m.To, Role.Learner, new SnapshotGone(request.Slot)));
            return;
        }

        Task.Run(() => ReadAndSend(m.To, manifest, request.Index));
    }

    private void ReadAndSend(NodeId to, SnapshotManifest manifest, int index)
    {
        Message answer;
        try
        {
            answer = new SnapshotPiece(
                manifest.Base,
                manifest.Pieces,
                index,
                manifest.Sha256,
                _files.ReadPiece(manifest, index)
            );
        }
        catch (SnapshotCorruptException e)
        {
            _log.SnapshotDamaged(e.Message);
            answer = new SnapshotGone(new Slot(manifest.Slot));
        }

        _node.Send(new Outgoing(to, Role.Learner, answer));
    }

    private void Receive(SnapshotPiece piece)
    {
        var learner = Sender;
        if (piece.Index == 0)
        {
            _intake?.Dispose();
            _intake = new SnapshotIntake(_files, piece);
        }

        if (_intake is not { } intake)
        {
            learner.Tell(new SnapshotUseless("its beginning is missing"));
            return;
        }

        Task.Run(() => intake.Add(piece))
            .PipeTo(
                Self,
                ActorRefs.NoSender,
                () => new Taken(learner, piece, null, ""),
                error => new Taken(learner, piece, null, error.GetBaseException().Message)
            );
    }

    private void OnTaken(Taken m)
    {
        var slot = m.Piece.Base.Through.Number;
        var count = m.Piece.Count;
        if (m.Error.Length > 0 || _intake is not { } intake)
        {
            Forget(slot);
            _intake?.Dispose();
            _intake = null;
            m.Learner.Tell(new SnapshotUseless(m.Error));
        }
        else if (m.Whole is { } whole)
        {
            _intake = null;
            Add(whole.Manifest);
            m.Learner.Tell(new SnapshotReceived(m.Piece.Base, whole.State, whole.Manifest.Bytes));
        }
        else
        {
            if (m.Piece.Index % Math.Max(1, count / 10) == 0)
            {
                _log.SnapshotPiece(slot, m.Piece.Index + 1, count);
            }

            m.Learner.Tell(new PieceStored(m.Piece));
            if (m.Piece.Index + 1 < count)
            {
                return;
            }

            Task.Run(intake.Complete)
                .PipeTo(
                    Self,
                    ActorRefs.NoSender,
                    done => new Taken(m.Learner, m.Piece, done, ""),
                    error => new Taken(m.Learner, m.Piece, null, error.GetBaseException().Message)
                );
        }
    }

    private sealed record Written(IActorRef Asker, long Slot, SnapshotManifest? Manifest, string Error);

    private sealed record Taken(IActorRef Learner, SnapshotPiece Piece, WholeSnapshot? Whole, string Error);
}

/// <summary>A complete snapshot from a peer: its state, and its manifest on this node's disk.</summary>
internal sealed record WholeSnapshot(SnapshotManifest Manifest, KvStateMachine State);

/// <summary>
/// Receives the pieces of one snapshot. Each piece goes to the file and into the state that is being built.
/// </summary>
internal sealed class SnapshotIntake(SnapshotFiles files, SnapshotPiece first) : IDisposable
{
    private readonly KvSnapshotReader _reader = new();
    private readonly SnapshotWriter _writer = files.Create(first.Base.Through.Number);

    /// <summary>Stores a piece.</summary>
    /// <exception cref="FormatException">The pieces are not a snapshot.</exception>
    public void Add(SnapshotPiece piece)
    {
        _writer.Add(piece.Data.Span);
        _reader.Add(piece.Data.Span);
    }

    /// <summary>Verifies the snapshot after its last piece and makes it durable.</summary>
    /// <exception cref="FormatException">The pieces are not the whole snapshot.</exception>
    public WholeSnapshot Complete()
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

            return new WholeSnapshot(_writer.Complete(first.Base, first.Digest), state);
        }
    }

    public void Dispose()
    {
        _reader.Dispose();
        _writer.Dispose();
    }
}
