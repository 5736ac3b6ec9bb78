namespace PaxosStore.Consensus.Tests;

public class SnapshotFetchTests
{
    private static readonly NodeId Peer = new(2);
    private static readonly NodeId Other = new(3);
    private static readonly PaxosOptions Options = new()
    {
        SnapshotPause = TimeSpan.FromMilliseconds(5),
        ElectionTimeout = TimeSpan.FromMilliseconds(600),
    };
    private static readonly Configuration Three = new([new NodeId(1), Peer, Other]);

    private static TimeSpan Ms(double ms) => TimeSpan.FromMilliseconds(ms);

    private static SnapshotPiece Piece(int index, long through = 10, int digest = 1, int count = 3) =>
        new(
            new LogBase(new Slot(through), default, [new(new Slot(1), Three)]),
            count,
            index,
            new[] { (byte)digest },
            new byte[] { 7 }
        );

    private static SnapshotRequest? Asked(Effects effects, NodeId peer)
    {
        var message = effects.ImmediateMessages.SingleOrDefault(o => o.To == peer && o.Role == Role.Learner).Message;
        effects.Clear();
        return (SnapshotRequest?)message;
    }

    private static (SnapshotFetch Fetch, Effects Effects) Begun()
    {
        var fetch = new SnapshotFetch(Options);
        var effects = new Effects();
        fetch.Begin(Peer, new Slot(4), Ms(0), effects);
        Assert.Equal(new SnapshotRequest(new Slot(4), Slot.Zero, 0), Asked(effects, Peer));
        return (fetch, effects);
    }

    [Fact]
    public void Pieces_are_requested_one_at_a_time_with_a_pause_after_each()
    {
        var (fetch, effects) = Begun();
        for (var index = 0; index < 3; index++)
        {
            var now = Ms(10 * index);
            Assert.True(fetch.IsExpectedPiece(Peer, Piece(index)));
            fetch.BeginStoringPiece();
            fetch.OnPieceStored(Piece(index), now, effects);
            Assert.Equal(index + 1, fetch.Pieces);
            fetch.Tick(now + Ms(4), effects);
            Assert.Null(Asked(effects, Peer));
            Assert.False(fetch.Tick(now + Ms(5), effects));
            var next = Asked(effects, Peer);
            if (index == 2)
            {
                Assert.Null(next);
            }
            else
            {
                Assert.Equal(new SnapshotRequest(new Slot(4), new Slot(10), index + 1), next);
            }
        }

        // All pieces are here, so a further delay is not the peer's fault.
        Assert.False(fetch.Tick(Ms(10_000), effects));
        Assert.True(fetch.IsInProgress);
    }

    [Fact]
    public void Only_the_requested_piece_from_the_requested_peer_is_accepted()
    {
        var (fetch, effects) = Begun();
        Assert.False(fetch.IsExpectedPiece(Other, Piece(0)));
        Assert.False(fetch.IsExpectedPiece(Peer, Piece(1)));
        fetch.OnPieceStored(Piece(0), Ms(0), effects);
        Assert.False(fetch.IsExpectedPiece(Peer, Piece(1)));
        fetch.Tick(Ms(5), effects);

        Assert.True(fetch.IsExpectedPiece(Peer, Piece(1)));
        Assert.False(fetch.IsExpectedPiece(Peer, Piece(0)));
        Assert.False(fetch.IsExpectedPiece(Peer, Piece(2)));
        Assert.False(fetch.IsExpectedPiece(Other, Piece(1)));
    }

    [Fact]
    public void A_second_copy_of_a_piece_is_ignored_while_the_first_is_being_stored()
    {
        var (fetch, _) = Begun();

        fetch.BeginStoringPiece();

        Assert.False(fetch.IsExpectedPiece(Peer, Piece(0)));
    }

    [Theory]
    [InlineData(11, 1, 3)]
    [InlineData(10, 2, 3)]
    [InlineData(10, 1, 4)]
    public void A_different_snapshot_restarts_the_transfer(int through, int digest, int count)
    {
        var (fetch, effects) = Begun();
        fetch.OnPieceStored(Piece(0), Ms(0), effects);
        fetch.Tick(Ms(5), effects);

        Assert.False(fetch.IsExpectedPiece(Peer, Piece(1, through, digest, count)));
        Assert.True(fetch.IsExpectedPiece(Peer, Piece(0, through, digest, count)));
        fetch.OnPieceStored(Piece(0, through, digest, count), Ms(5), effects);
        effects.Clear();
        fetch.Tick(Ms(10), effects);
        Assert.Equal(new SnapshotRequest(new Slot(4), new Slot(through), 1), Asked(effects, Peer));
    }

    [Fact]
    public void A_transfer_resumes_from_the_next_peer_after_a_silence()
    {
        var (fetch, effects) = Begun();
        fetch.OnPieceStored(Piece(0), Ms(0), effects);
        fetch.Tick(Ms(5), effects);
        effects.Clear();
        Assert.False(fetch.Tick(Ms(1204), effects));
        Assert.True(fetch.Tick(Ms(1205), effects));
        Assert.False(fetch.IsInProgress);

        fetch.Begin(Other, new Slot(4), Ms(1210), effects);
        Assert.Equal(new SnapshotRequest(new Slot(4), new Slot(10), 1), Asked(effects, Other));
        Assert.True(fetch.IsExpectedPiece(Other, Piece(1)));
    }

    [Fact]
    public void The_timeout_grows_with_each_abandoned_peer_until_a_snapshot_is_installed()
    {
        var (fetch, effects) = Begun();
        var now = Ms(0);
        foreach (var maxWait in new[] { 1, 2, 4, 8, 16, 16 })
        {
            fetch.Begin(Peer, new Slot(4), now, effects);
            Assert.False(fetch.Tick(now + Ms((600 * (maxWait + 1)) - 1), effects));
            now += Ms(600 * (maxWait + 1));
            Assert.True(fetch.Tick(now, effects));
        }

        fetch.OnInstalled();
        fetch.Begin(Peer, new Slot(10), now, effects);
        Assert.True(fetch.Tick(now + Ms(1200), effects));
    }

    [Fact]
    public void The_timeout_eventually_allows_for_a_peer_slower_than_an_election_timeout()
    {
        var (fetch, effects) = Begun();
        var now = Ms(0);
        var answer = Ms(5_000);
        for (var asked = 0; fetch.Pieces != 3; asked++)
        {
            Assert.InRange(asked, 0, 20);
            fetch.Begin(Peer, new Slot(4), now, effects);
            while (now < answer && fetch.IsInProgress)
            {
                fetch.Tick(now += Ms(5), effects);
            }

            if (fetch.IsInProgress)
            {
                Assert.True(fetch.IsExpectedPiece(Peer, Piece(fetch.Pieces)));
                fetch.OnPieceStored(Piece(fetch.Pieces), now, effects);
                fetch.Tick(now += Ms(5), effects);
            }

            answer = now + Ms(5_000);
        }
    }

    [Fact]
    public void The_peer_timeout_does_not_apply_to_storing()
    {
        var (fetch, effects) = Begun();
        fetch.BeginStoringPiece();

        Assert.False(fetch.Tick(Ms(5_000), effects));
        Assert.True(fetch.IsInProgress);
    }

    [Fact]
    public void A_transfer_in_progress_is_not_restarted()
    {
        var (fetch, effects) = Begun();
        fetch.Begin(Other, new Slot(4), Ms(1), effects);

        Assert.Null(Asked(effects, Other));
        Assert.True(fetch.IsExpectedPiece(Peer, Piece(0)));
    }

    [Fact]
    public void A_transfer_ends_when_the_peer_does_not_have_the_snapshot()
    {
        var (fetch, effects) = Begun();
        fetch.OnPieceStored(Piece(0), Ms(0), effects);
        fetch.OnGone(Other, new Slot(10));
        fetch.OnGone(Peer, new Slot(9));
        Assert.True(fetch.IsInProgress);

        fetch.OnGone(Peer, new Slot(10));
        Assert.False(fetch.IsInProgress);
        fetch.Begin(Peer, new Slot(4), Ms(1), effects);
        Assert.Equal(new SnapshotRequest(new Slot(4), Slot.Zero, 0), Asked(effects, Peer));
    }
}
