namespace PaxosStore.Consensus;

/// <summary>
/// Fetches a snapshot piece by piece, with one request under way and a pause after each piece, so that a transfer never
/// delays the messages that keep the cluster alive. When a peer falls silent, the transfer moves to the next one: it
/// continues with a snapshot of the same base and digest, and begins anew with any other. The patience with a peer
/// doubles at each move, so that pieces which take longer than an election time-out get through, too.
/// </summary>
internal sealed class SnapshotFetch(PaxosOptions options)
{
    private const int MaxTimeout = 16;

    private NodeId _from;
    private Slot _above;
    private SnapshotPiece? _first;
    private int _next;
    private bool _asked;
    private bool _storing;
    private TimeSpan _dueAt;
    private TimeSpan _maxWait = options.ElectionTimeout;

    /// <summary>A peer has been chosen and not left.</summary>
    public bool IsUnderWay { get; private set; }

    /// <summary>Pieces stored.</summary>
    public int Pieces => _next;

    public void Begin(NodeId from, Slot above, TimeSpan now, Effects effects)
    {
        if (IsUnderWay)
        {
            return;
        }

        _from = from;
        _above = above;
        Ask(now, effects);
    }

    public bool Awaits(NodeId from, SnapshotPiece piece)
    {
        if (!IsUnderWay || from != _from || !_asked)
        {
            return false;
        }

        if (_first is null || !SameSnapshot(piece, _first))
        {
            return piece.Index == 0;
        }

        return piece.Index == _next;
    }

    /// <summary>The awaited piece is being stored. That time does not count against the peer.</summary>
    public void Storing() => _storing = _asked;

    public void Stored(SnapshotPiece piece, TimeSpan now, Effects effects)
    {
        if (!IsUnderWay)
        {
            return;
        }

        if (_first is null || !SameSnapshot(piece, _first))
        {
            _first = piece with { Data = default };
        }

        _next = piece.Index + 1;
        _asked = false;
        _storing = false;
        _dueAt = now + options.SnapshotPause;
        if (_dueAt <= now && _next < piece.Count)
        {
            Ask(now, effects);
        }
    }

    /// <summary>The peer has no such snapshot: the transfer begins anew with whatever there is.</summary>
    public void OnGone(NodeId from, Slot slot)
    {
        if (!IsUnderWay || from != _from || (slot != Slot.Zero && slot != _first?.Base.Through))
        {
            return;
        }

        End();
    }

    /// <summary>
    /// Asks for the next piece when it is due. Returns true when the peer fell silent and another one must be tried.
    /// </summary>
    public bool Tick(TimeSpan now, Effects effects)
    {
        if (!IsUnderWay || now < _dueAt || _storing || (!_asked && _next == _first?.Count))
        {
            return false;
        }

        if (_asked)
        {
            // The stored pieces stay: another peer with the same snapshot continues from there.
            IsUnderWay = false;
            _asked = false;
            _maxWait = Min(_maxWait * 2, options.ElectionTimeout * MaxTimeout);
            return true;
        }

        Ask(now, effects);
        return false;
    }

    /// <summary>A snapshot is installed. The next one may travel faster, so the patience starts anew.</summary>
    public void Installed()
    {
        End();
        _maxWait = options.ElectionTimeout;
    }

    /// <summary>Ends the transfer and forgets its pieces.</summary>
    public void End()
    {
        IsUnderWay = false;
        _first = null;
        _next = 0;
        _asked = false;
        _storing = false;
    }

    private static bool SameSnapshot(SnapshotPiece a, SnapshotPiece b) =>
        a.Base.Through == b.Base.Through && a.Count == b.Count && a.Digest.Span.SequenceEqual(b.Digest.Span);

    private static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private void Ask(TimeSpan now, Effects effects)
    {
        IsUnderWay = true;
        _asked = true;
        _dueAt = now + _maxWait;
        effects.Send(_from, Role.Learner, new SnapshotRequest(_above, _first?.Base.Through ?? Slot.Zero, _next));
    }
}
