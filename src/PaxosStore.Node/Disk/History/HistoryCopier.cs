using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Disk.History;

/// <summary>
/// Copies the revisions that this member's history files lack (gaps) from its peers, and serves their requests. It
/// copies one run, the consecutive intact blocks of a peer's file, piece by piece. It asks each peer for each gap,
/// newest first, and then pauses.
/// </summary>
internal sealed class HistoryCopier(HistoryFiles files)
{
    private const int PieceBytes = 128 << 10;

    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    private readonly Dictionary<(long Through, MemberId Peer), TimeSpan> _failedAt = [];
    private (MemberId Peer, HistoryRequest Request, TimeSpan SentAt)? _pending;

    // The peers that can't supply a gap, which is identified by its last revision. Once all peers are listed for all
    // gaps, IsCopying becomes false.
    private readonly HashSet<(long Through, MemberId Peer)> _lacking = [];

    /// <summary>Gets whether a peer that the last tick knew may have a part of the gaps.</summary>
    public bool IsCopying { get; private set; }

    private bool HasBegun => _pending?.Request.Name.Length > 0;

    /// <summary>Returns the next request, or null while one is pending or none is due.</summary>
    /// <param name="historyId">The history.</param>
    /// <param name="gaps">The gaps, newest first.</param>
    /// <param name="peers">The members to ask.</param>
    /// <param name="now">The elapsed time.</param>
    public Outgoing? Tick(ulong historyId, List<RevisionRange> gaps, IReadOnlyList<MemberId> peers, TimeSpan now)
    {
        var attempts = gaps.SelectMany(gap => peers.Select(peer => (gap.Through, peer))).ToHashSet();
        _lacking.IntersectWith(attempts);
        IsCopying = _lacking.Count < attempts.Count;
        if (_pending is { } pending && now - pending.SentAt < ReplyTimeout)
        {
            return null;
        }

        GiveUp(now);
        foreach (var (attempt, _) in _failedAt.Where(failure => now - failure.Value >= RetryInterval).ToList())
        {
            _failedAt.Remove(attempt);
        }

        foreach (var gap in gaps)
        {
            foreach (var peer in peers.Where(peer => !_failedAt.ContainsKey((gap.Through, peer))))
            {
                return Send(peer, new HistoryRequest(historyId, gap), now);
            }
        }

        return null;
    }

    /// <summary>Stores a piece, and returns the request for the next one, or null.</summary>
    public Outgoing? OnPiece(MemberId from, HistoryPiece piece, TimeSpan now)
    {
        var answered = piece.Request;
        if (
            _pending is not var (peer, asked, _)
            || peer != from
            || (asked.HistoryId, asked.Gap) != (answered.HistoryId, answered.Gap)
            || (HasBegun && asked != answered)
        )
        {
            return null;
        }

        if (!HasBegun && !piece.Data.IsEmpty)
        {
            _lacking.Remove((asked.Gap.Through, peer));
            files.BeginCopy(asked.HistoryId, asked.Gap);
        }

        if (piece.Data.IsEmpty && !HasBegun)
        {
            _lacking.Add((asked.Gap.Through, peer));
        }

        if (piece.Data.IsEmpty || !files.AppendCopy(piece.Data.Span))
        {
            GiveUp(now);
            return null;
        }

        var next = answered with { Offset = answered.Offset + piece.Data.Length };
        if (next.Offset < next.End)
        {
            return Send(peer, next, now);
        }

        // If the finished copy has not made the gap smaller, the peer's file is damaged. Count the attempt as failed,
        // or the next tick would fetch the same file from the same peer again.
        var before = CountMissing(asked);
        files.CompleteCopy();
        if (CountMissing(asked) == before)
        {
            _lacking.Add((asked.Gap.Through, peer));
            GiveUp(now);
        }

        _pending = null;
        return null;
    }

    /// <summary>Ends the copy, after <see cref="OnPiece"/> has thrown.</summary>
    public void OnDiskFailed(TimeSpan now) => GiveUp(now);

    /// <summary>Reads the piece that a peer has asked for.</summary>
    public HistoryPiece Serve(HistoryRequest request)
    {
        var runs = files.GetRuns(request.HistoryId).FindAll(run => !run.Revisions.Intersect(request.Gap).IsEmpty);
        if (request.Name.Length == 0 && runs.MaxBy(run => run.Revisions.Through) is { } newest)
        {
            request = request with { Name = newest.Name, Offset = newest.Offset, End = newest.End };
        }

        var (_, _, name, offset, end) = request;
        if (!runs.Exists(run => run.Name == name && run.Offset <= offset && offset < end && end <= run.End))
        {
            return new HistoryPiece(request, default);
        }

        var data = new byte[Math.Min(PieceBytes, end - offset)];
        try
        {
            using var file = files.Disk.Open(name);
            file.Position = offset;
            file.ReadExactly(data);
            return new HistoryPiece(request, data);
        }
        catch (IOException)
        {
            // Mark the file for a new scan, which reports any damage. The empty piece makes the peer ask another
            // member.
            files.Suspect(name);
            return new HistoryPiece(request, default);
        }
    }

    private long CountMissing(HistoryRequest request) =>
        files.FindGaps(request.HistoryId, request.Gap).Sum(gap => gap.Through - gap.After);

    private Outgoing Send(MemberId peer, HistoryRequest request, TimeSpan now)
    {
        _pending = (peer, request, now);
        return new Outgoing(peer, Role.Facade, request);
    }

    private void GiveUp(TimeSpan now)
    {
        if (_pending is var (peer, request, _))
        {
            _failedAt[(request.Gap.Through, peer)] = now;
            _pending = null;
            files.AbandonCopy();
        }
    }
}
