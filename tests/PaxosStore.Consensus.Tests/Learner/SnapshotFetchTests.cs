namespace PaxosStore.Consensus.Tests;

public class SnapshotFetchTests
{
    private const int Count = 5;

    private static readonly MemberId Peer = new(2);
    private static readonly MemberId Other = new(3);
    private static readonly Slot Above = new(4);
    private static readonly Configuration Three = new([new MemberId(1), Peer, Other]);

    // The window holds three pieces.
    private readonly SnapshotFetch _fetch = new(new PaxosOptions { PipelineBytes = 6 });
    private readonly FetchSources _sources = new(new MemberId(1), new PaxosOptions());
    private readonly Effects _effects = new();

    public SnapshotFetchTests()
    {
        _fetch.Begin(Peer, Above, Ms(0), _effects);
        Assert.Equal([new SnapshotRequest(Above, Slot.Zero, 0)], TakeRequests(Peer));
    }

    [Fact]
    public void The_window_moves_as_soon_as_a_piece_is_stored()
    {
        Assert.Equal(0, Receive(Piece(0)));
        Assert.Equal([1, 2], TakeIndexes());

        Assert.Null(Store());
        Assert.Equal([3], TakeIndexes());
    }

    [Fact]
    public void Pieces_are_stored_one_at_a_time_and_in_order()
    {
        Receive(Piece(0));
        Assert.Null(Receive(Piece(2)));
        Assert.Null(Store());
        Assert.Equal(1, Receive(Piece(1)));
        Assert.Null(Receive(Piece(3)));
        Assert.Equal(2, Store());
        Assert.Equal(3, Store());
        Assert.Null(Store());
        Assert.Equal(4, Receive(Piece(4)));
        Assert.Null(Store());

        // All pieces are here, so a further delay is not the peer's fault.
        Assert.False(_fetch.Tick(_sources, Ms(10_000), _effects));
        Assert.True(_fetch.IsInProgress);
    }

    [Fact]
    public void Only_requested_pieces_from_the_requested_peer_count()
    {
        Assert.Null(Receive(Piece(0), Other));
        Assert.Null(Receive(Piece(1)));
        Assert.Equal(0, Receive(Piece(0)));
        Receive(Piece(0));
        Receive(Piece(4));
        Receive(Piece(1), Other);

        Assert.Null(Store());
    }

    [Theory]
    [InlineData(11, 1, Count)]
    [InlineData(10, 2, Count)]
    [InlineData(10, 1, Count + 1)]
    public void A_different_snapshot_restarts_the_transfer(int through, int digest, int count)
    {
        Receive(Piece(0));
        Store();
        TakeIndexes();

        Assert.Null(Receive(Piece(1, through, digest, count)));
        Assert.Equal(0, Receive(Piece(0, through, digest, count)));
        Assert.Equal(new SnapshotRequest(Above, new Slot(through), 1), TakeRequests(Peer)[0]);
    }

    [Fact]
    public void A_link_that_loses_every_window_once_does_not_restart_the_transfer()
    {
        Receive(Piece(0));
        for (var index = 1; index < Count; index++)
        {
            Store();
            TakeIndexes();
            _fetch.OnPong(Peer, new Pong(Ms(600), Role.Learner));
            Assert.False(_fetch.Tick(_sources, Ms(700), _effects));
            Assert.Contains(index, TakeIndexes());
            Assert.Equal(index, Receive(Piece(index)));
        }
    }

    [Fact]
    public void A_transfer_resumes_from_the_next_peer_with_the_missing_pieces()
    {
        Receive(Piece(0));
        Store();
        Receive(Piece(2));
        _sources.Ping([Peer], Ms(0), _effects);
        Assert.False(_fetch.Tick(_sources, Ms(5_999), _effects));
        Assert.True(_fetch.Tick(_sources, Ms(6_000), _effects));
        Assert.False(_fetch.IsInProgress);

        _fetch.Begin(Other, Above, Ms(6_010), _effects);

        Assert.Equal([1, 3], TakeRequests(Other).Select(request => request.Index));
        Assert.Equal(1, Receive(Piece(1), Other));
    }

    [Fact]
    public void The_silence_limit_grows_with_each_abandoned_peer_until_the_learner_has_caught_up()
    {
        var now = Ms(0);
        foreach (var seconds in new[] { 6, 12, 24, 24 })
        {
            _sources.OnAnswer(Peer, now);
            _sources.Use(Peer);
            _fetch.Begin(Peer, Above, now, _effects);
            _sources.Ping([Peer], now, _effects);
            now += TimeSpan.FromSeconds(seconds);
            Assert.False(_fetch.Tick(_sources, now - Ms(1), _effects));
            Assert.True(_fetch.Tick(_sources, now, _effects));
            _sources.Leave(now);
        }

        _sources.OnCaughtUp();
        Assert.True(_sources.IsSilent(Peer, now - TimeSpan.FromSeconds(18)));
    }

    [Fact]
    public void A_silent_peer_is_left_only_between_two_stored_pieces()
    {
        Receive(Piece(0));
        _sources.Ping([Peer], Ms(0), _effects);
        Assert.False(_fetch.Tick(_sources, Ms(10_000), _effects));

        _fetch.OnPieceStored(Ms(10_000), _effects);
        Assert.True(_fetch.Tick(_sources, Ms(10_100), _effects));
    }

    [Fact]
    public void A_transfer_in_progress_is_not_restarted()
    {
        _fetch.Begin(Other, Above, Ms(1), _effects);

        Assert.Empty(TakeRequests(Other));
        Assert.Equal(0, Receive(Piece(0)));
    }

    [Fact]
    public void A_new_transfer_waits_until_the_host_has_stored_the_last_piece_of_one_that_is_gone()
    {
        Receive(Piece(0));
        Assert.False(_fetch.OnGone(Other, new Slot(10)));
        Assert.False(_fetch.OnGone(Peer, new Slot(9)));
        Assert.True(_fetch.OnGone(Peer, new Slot(10)));
        TakeIndexes();

        _fetch.Begin(Peer, Above, Ms(1), _effects);
        Assert.Equal([new SnapshotRequest(Above, Slot.Zero, 0)], TakeRequests(Peer));
        Assert.Null(Receive(Piece(0, through: 20)));
        Assert.Equal(0, Store());
    }

    private static TimeSpan Ms(double ms) => TimeSpan.FromMilliseconds(ms);

    private static SnapshotPiece Piece(int index, long through = 10, int digest = 1, int count = Count) =>
        new(
            new LogBase(new Slot(through), default, [new(new Slot(1), Three)]),
            count,
            index,
            new[] { (byte)digest },
            new byte[] { 7 }
        );

    /// <summary>Returns the index of the piece that the host must store next, if any.</summary>
    private int? Receive(SnapshotPiece piece, MemberId? from = null)
    {
        _effects.PieceToStore = null;
        _fetch.OnPiece(from ?? Peer, piece, Ms(0), _effects);
        return _effects.PieceToStore?.Index;
    }

    /// <inheritdoc cref="Receive"/>
    private int? Store()
    {
        _effects.PieceToStore = null;
        _fetch.OnPieceStored(Ms(0), _effects);
        return _effects.PieceToStore?.Index;
    }

    private int[] TakeIndexes() => [.. TakeRequests(Peer).Select(request => request.Index)];

    private SnapshotRequest[] TakeRequests(MemberId peer)
    {
        SnapshotRequest[] requests =
        [
            .. _effects.ImmediateMessages.Where(o => o.To == peer).Select(o => o.Message).OfType<SnapshotRequest>(),
        ];
        _effects.Clear();
        return requests;
    }
}
