namespace PaxosStore.Consensus.Tests;

public class FetchWindowTests
{
    private const int PieceBytes = 512 << 10;

    /// <summary>
    /// A reply takes a round trip, or as long as the link needs for the whole window if that is longer.
    /// </summary>
    [Theory]
    [InlineData(1_000, 200, 64, 64)]
    [InlineData(50, 200, 19, 30)]
    [InlineData(4, 200, 8, 8)]
    [InlineData(100, 1, 8, 8)]
    public void The_window_fills_the_link_within_its_bounds(int megabytesPerSecond, int roundTripMs, int min, int max)
    {
        var window = new FetchWindow(new PaxosOptions(), PieceBytes);
        var perPiece = TimeSpan.FromSeconds(PieceBytes / 1e6 / megabytesPerSecond);
        var lone = TimeSpan.FromMilliseconds(roundTripMs) + perPiece;
        window.OnReply(lone);
        for (var piece = 0; piece < 500; piece++)
        {
            window.OnReply(perPiece * window.Pieces > lone ? perPiece * window.Pieces : lone);
        }

        Assert.InRange(window.Pieces, min, max);
    }

    [Fact]
    public void The_window_shrinks_when_the_link_slows_down()
    {
        var window = new FetchWindow(new PaxosOptions(), PieceBytes);
        Reply(milliseconds: 200);
        Assert.Equal(64, window.Pieces);

        Reply(milliseconds: 2_000);

        Assert.Equal(8, window.Pieces);

        void Reply(int milliseconds)
        {
            for (var piece = 0; piece < 100; piece++)
            {
                window.OnReply(TimeSpan.FromMilliseconds(milliseconds));
            }
        }
    }
}
