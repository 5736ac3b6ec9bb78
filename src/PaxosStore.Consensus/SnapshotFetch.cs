namespace PaxosStore.Consensus;

/// <summary>
/// Fetches a snapshot one piece at a time, pausing after each so that the transfer does not delay heartbeats. If a peer
/// times out, the transfer moves to the next peer. It resumes if that peer's snapshot has the same base and digest, and
/// restarts otherwise. The timeout doubles with each move, so that the transfer also completes on slow links.
/// </summary>
internal sealed class SnapshotFetch(PaxosOptions options)
{
    private const int MaxTimeoutFactor = 16;

    private NodeId _from;
    private Slot _above;
    private SnapshotPiece? _first;
    private int _next;
    private bool _isRequested;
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
        if (!IsInProgress || from != _from || !_isRequested)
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
    public void BeginStoringPiece() => _isStoring = _isRequested;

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
        _isRequested = false;
        _isStoring = false;
        _dueAt = now + options.SnapshotPause;
        if (_dueAt <= now && _next < piece.Count)
        {
            RequestPiece(now, effects);
        }
    }

    /// <summary>Ends the transfer if the peer no longer has the snapshot, so that a new transfer can start.</summary>
    public void OnGone(NodeId from, Slot slot)
    {
        if (!IsInProgress || from != _from || (slot != Slot.Zero && slot != _first?.Base.Through))
        {
            return;
        }

        End();
    }

    /// <summary>Requests the next piece when it is due. Returns true if the peer timed out.</summary>
    public bool Tick(TimeSpan now, Effects effects)
    {
        if (!IsInProgress || now < _dueAt || _isStoring || (!_isRequested && _next == _first?.Count))
        {
            return false;
        }

        if (_isRequested)
        {
            // Keep the stored pieces, so that a peer with the same snapshot can resume the transfer.
            IsInProgress = false;
            _isRequested = false;
            _maxWait = Min(_maxWait * 2, options.ElectionTimeout * MaxTimeoutFactor);
            return true;
        }

        RequestPiece(now, effects);
        return false;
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
        _isRequested = false;
        _isStoring = false;
    }

    private static bool IsSameSnapshot(SnapshotPiece a, SnapshotPiece b) =>
        a.Base.Through == b.Base.Through && a.Count == b.Count && a.Digest.Span.SequenceEqual(b.Digest.Span);

    private static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private void RequestPiece(TimeSpan now, Effects effects)
    {
        IsInProgress = true;
        _isRequested = true;
        _dueAt = now + _maxWait;
        effects.Send(_from, Role.Learner, new SnapshotRequest(_above, _first?.Base.Through ?? Slot.Zero, _next));
    }
}
