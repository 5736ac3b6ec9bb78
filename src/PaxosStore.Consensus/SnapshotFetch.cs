namespace PaxosStore.Consensus;

/// <summary>
/// Fetches a snapshot one piece at a time, with a pause after each. If a piece is lost or the peer falls silent, the
/// transfer moves to the next peer. It resumes if that peer's snapshot has the same base and digest, and restarts
/// otherwise. The time that a peer gets to read a piece doubles with each move, so that slow disks can serve too.
/// </summary>
internal sealed class SnapshotFetch(PaxosOptions options)
{
    private const int MaxTimeoutFactor = 16;

    private NodeId _from;
    private Slot _above;
    private SnapshotPiece? _first;
    private int _next;
    private PendingReply? _request;
    private bool _isStoring;
    private TimeSpan _dueAt;
    private TimeSpan _maxWait = options.ElectionTimeout;

    /// <summary>Whether a transfer from a peer is in progress.</summary>
    public bool IsInProgress { get; private set; }

    /// <summary>Gets the number of pieces stored.</summary>
    public int Pieces => _next;

    public void Begin(NodeId from, Slot above, TimeSpan now, Effects effects)
    {
        if (IsInProgress)
        {
            return;
        }

        _from = from;
        _above = above;
        RequestPiece(now, effects);
    }

    public bool IsExpectedPiece(NodeId from, SnapshotPiece piece)
    {
        if (!IsInProgress || _isStoring || from != _from || _request is null)
        {
            return false;
        }

        if (_first is null || !IsSameSnapshot(piece, _first))
        {
            return piece.Index == 0;
        }

        return piece.Index == _next;
    }

    /// <summary>Suspends the peer's timeout while the received piece is being stored.</summary>
    public void BeginStoringPiece() => _isStoring = _request is not null;

    public void OnPieceStored(SnapshotPiece piece, TimeSpan now, Effects effects)
    {
        if (!IsInProgress)
        {
            return;
        }

        if (_first is null || !IsSameSnapshot(piece, _first))
        {
            _first = piece with { Data = default };
        }

        _next = piece.Index + 1;
        _request = null;
        _isStoring = false;
        _dueAt = now + options.SnapshotPause;
        if (_dueAt <= now && _next < piece.Count)
        {
            RequestPiece(now, effects);
        }
    }

    /// <summary>Ends the transfer, and returns true, if the peer no longer has the snapshot.</summary>
    public bool OnGone(NodeId from, Slot slot)
    {
        if (!IsInProgress || from != _from || (slot != Slot.Zero && slot != _first?.Base.Through))
        {
            return false;
        }

        End();
        return true;
    }

    public void OnPong(NodeId from, Pong m, TimeSpan now) => _request?.OnPong(from, m, now);

    /// <summary>Requests the next piece when it is due. Returns true if the request to the peer has failed.</summary>
    public bool Tick(TimeSpan now, Effects effects)
    {
        if (!IsInProgress || _isStoring)
        {
            return false;
        }

        if (_request is null)
        {
            if (now >= _dueAt && _next != _first?.Count)
            {
                RequestPiece(now, effects);
            }

            return false;
        }

        if (!_request.HasFailed(now))
        {
            _request.Tick(now, effects);
            return false;
        }

        // Keep the stored pieces, so that a peer with the same snapshot can resume the transfer.
        IsInProgress = false;
        _request = null;
        _maxWait = Min(_maxWait * 2, options.ElectionTimeout * MaxTimeoutFactor);
        return true;
    }

    /// <summary>Ends the transfer and resets the timeout after a snapshot is installed.</summary>
    public void OnInstalled()
    {
        End();
        _maxWait = options.ElectionTimeout;
    }

    /// <summary>Ends the transfer and resets its progress.</summary>
    public void End()
    {
        IsInProgress = false;
        _first = null;
        _next = 0;
        _request = null;
        _isStoring = false;
    }

    private static bool IsSameSnapshot(SnapshotPiece a, SnapshotPiece b) =>
        a.Base.Through == b.Base.Through && a.Count == b.Count && a.Digest.Span.SequenceEqual(b.Digest.Span);

    private static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private void RequestPiece(TimeSpan now, Effects effects)
    {
        IsInProgress = true;
        _request = new PendingReply(options, _from, now + _maxWait);
        effects.Send(_from, Role.Learner, new SnapshotRequest(_above, _first?.Base.Through ?? Slot.Zero, _next));
    }
}
