namespace PaxosStore.Consensus;

/// <summary>
/// Fetches a snapshot. A window of requests keeps the link busy while the host stores one piece at a time, in order.
/// Peers take their snapshots at different slots, so lost pieces are first requested again from the same peer. If that
/// brings no progress or the peer is silent, the transfer moves to the next peer, and resumes only if that one has the
/// same snapshot.
/// </summary>
internal sealed class SnapshotFetch(PaxosOptions options)
{
    private const int MaxRetries = 2;

    // The pieces that were requested, and those that have arrived but are not stored yet. Invariant: all their indexes
    // are at least _next and below _next plus the largest window. A request is kept with its time.
    private readonly Dictionary<int, TimeSpan> _requested = [];
    private readonly Dictionary<int, SnapshotPiece> _received = [];

    private MemberId _from;
    private Slot _above;
    private SnapshotPiece? _first;
    private FetchWindow? _window;
    private int _next;
    private int _retriesLeft;
    private PendingReply? _request;

    // The piece that the host is writing to disk, or null. Reset leaves it set, so that the first piece of the next
    // transfer does not reach the host while that write is still running.
    private SnapshotPiece? _storing;

    /// <summary>Whether a transfer from a peer is in progress.</summary>
    public bool IsInProgress { get; private set; }

    public void Begin(MemberId from, Slot above, TimeSpan now, Effects effects)
    {
        if (IsInProgress)
        {
            return;
        }

        IsInProgress = true;
        _from = from;
        _above = above;
        Advance(now, effects);
    }

    public void OnPiece(MemberId from, SnapshotPiece piece, TimeSpan now, Effects effects)
    {
        if (!IsInProgress || from != _from || _requested.Count == 0)
        {
            return;
        }

        if (_first is null || !IsSameSnapshot(piece, _first))
        {
            if (piece.Index != 0)
            {
                return;
            }

            // This is the first piece of another snapshot, so start over.
            Reset();
            _first = piece with { Data = default };
            _window = new FetchWindow(options, piece.Data.Length);
        }
        else if (_requested.Remove(piece.Index, out var requestedAt))
        {
            _window!.OnReply(now - requestedAt);
        }
        else
        {
            return;
        }

        _received[piece.Index] = piece;
        _retriesLeft = MaxRetries;
        Advance(now, effects);
    }

    public void OnPieceStored(TimeSpan now, Effects effects)
    {
        if (_received.TryGetValue(_next, out var piece) && ReferenceEquals(piece, _storing))
        {
            _received.Remove(_next++);
        }

        _storing = null;
        if (IsInProgress)
        {
            Advance(now, effects);
        }
    }

    /// <summary>Ends the transfer, and returns true, if the peer no longer has the snapshot.</summary>
    public bool OnGone(MemberId from, Slot slot)
    {
        if (!IsInProgress || from != _from || slot != (_first?.Base.Through ?? Slot.Zero))
        {
            return false;
        }

        End();
        return true;
    }

    public void OnPong(MemberId from, Pong m) => _request?.OnPong(from, m);

    /// <summary>Watches the open requests. Returns true if the transfer needs another peer.</summary>
    public bool Tick(FetchSources sources, TimeSpan now, Effects effects)
    {
        if (_request is null || _storing is not null)
        {
            return false;
        }

        if (!_request.IsLost && !sources.IsSilent(_from, now))
        {
            _request.Tick(now, effects);
            return false;
        }

        _requested.Clear();
        if (_request.IsLost && _retriesLeft > 0)
        {
            _retriesLeft--;
            Advance(now, effects);
            return false;
        }

        // Keep the pieces, so that a peer with the same snapshot can resume the transfer.
        IsInProgress = false;
        _request = null;
        return true;
    }

    /// <summary>Ends the transfer after a snapshot is installed.</summary>
    public void OnInstalled() => End();

    /// <summary>Ends the transfer because the host can't use the pieces.</summary>
    public void Abandon()
    {
        End();
        _storing = null;
    }

    private static bool IsSameSnapshot(SnapshotPiece a, SnapshotPiece b) =>
        a.Base.Through == b.Base.Through && a.Count == b.Count && a.Digest.Span.SequenceEqual(b.Digest.Span);

    private void End()
    {
        IsInProgress = false;
        Reset();
    }

    private void Reset()
    {
        _requested.Clear();
        _received.Clear();
        _first = null;
        _window = null;
        _next = 0;
        _retriesLeft = 0;
        _request = null;
    }

    /// <summary>Hands the next piece to the host, fills the window and waits for the requested pieces.</summary>
    private void Advance(TimeSpan now, Effects effects)
    {
        if (_storing is null && _received.TryGetValue(_next, out _storing))
        {
            effects.PieceToStore = _storing;
        }

        var end = Math.Min(_next + (_window?.Pieces ?? 1), _first?.Count ?? 1);
        for (var index = _next; index < end; index++)
        {
            if (!_received.ContainsKey(index) && _requested.TryAdd(index, now))
            {
                var request = new SnapshotRequest(_above, _first?.Base.Through ?? Slot.Zero, index);
                effects.Send(_from, Role.Acceptor, request);
            }
        }

        _request = _requested.Count > 0 ? new PendingReply(options, _from, now) : null;
    }
}
