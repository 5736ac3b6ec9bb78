namespace PaxosStore.Consensus.Tests;

public class FetchSizeTests
{
    private const int Megabyte = 1 << 20;

    private static readonly MemberId Peer = new(2);

    private readonly FetchSize _size = new(new PaxosOptions());
    private TimeSpan _now;

    [Theory]
    [InlineData(100, 200, 8)]
    [InlineData(12, 200, 4)]
    [InlineData(4, 200, 1)]
    [InlineData(100, 1, 1)]
    public void A_request_grows_until_the_link_is_busy(int megabytesPerSecond, int roundTripMs, int megabytes) =>
        Assert.Equal(megabytes, Fetch(megabytesPerSecond, roundTripMs));

    [Fact]
    public void A_request_shrinks_when_the_link_slows_down_and_for_another_peer()
    {
        Fetch(megabytesPerSecond: 100, roundTripMs: 200);
        Assert.Equal(1, Fetch(megabytesPerSecond: 1, roundTripMs: 200));

        Fetch(megabytesPerSecond: 100, roundTripMs: 200);
        Assert.Equal(0, _size.OnRequest(new MemberId(3), _now));
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(4 * Megabyte, 4)]
    [InlineData(int.MaxValue, 8)]
    public void An_acceptor_sends_what_is_requested_up_to_its_own_limit(int bytes, int values)
    {
        var self = new MemberId(1);
        var ballot = new Ballot(1, self);
        var value = new Value(ballot, TimeSpan.Zero, 0, [new byte[Megabyte - 100]]);
        var acceptor = new Acceptor(self, LogBase.Initial(new Configuration([self, Peer])), new PaxosOptions());
        acceptor.Step(self, new Accept(ballot, new Slot(1), [.. Enumerable.Repeat(value, 10)], Slot.Zero), _now);
        acceptor.Step(self, new Learned(new Slot(1), new Slot(10), []), _now);

        var reply = acceptor.Step(Peer, new Fetch(new Slot(1), Count: 10, bytes), _now).ImmediateMessages;

        Assert.Equal(values, Assert.IsType<Entries>(Assert.Single(reply).Message).Values.Length);
    }

    /// <summary>Fetches for a while, and returns the megabytes of the last reply.</summary>
    private int Fetch(int megabytesPerSecond, int roundTripMs)
    {
        var bytes = 0;
        for (var i = 0; i < 10; i++)
        {
            bytes = Math.Max(_size.OnRequest(Peer, _now), Megabyte);
            var sentAt = _now;
            _now += TimeSpan.FromMilliseconds(roundTripMs);
            _size.OnPong(Peer, new Pong(sentAt, Role.Learner, IsOrdered: false), _now);
            _now += TimeSpan.FromSeconds((double)bytes / Megabyte / megabytesPerSecond);
            _size.OnReply(Peer, new Entries(new Slot(1), [new(default, default, 0, [new byte[bytes]])], default), _now);
        }

        return bytes / Megabyte;
    }
}
