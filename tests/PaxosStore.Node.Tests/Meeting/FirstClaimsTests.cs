using PaxosStore.Consensus;
using PaxosStore.Node.Meeting;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests.Meeting;

public sealed class FirstClaimsTests
{
    private static readonly MemberId Peer = new(2);

    private readonly HashSet<MemberId> _answered = [];
    private readonly FirstClaims _claims;

    public FirstClaimsTests() => _claims = new FirstClaims(new PaxosOptions(), _answered.Contains);

    [Theory]
    [InlineData(1, 8)]
    [InlineData(400, 3200)]
    [InlineData(5000, 4800)]
    public void A_silent_peer_delays_the_election_once_by_a_bounded_number_of_round_trips(int roundTrip, int delay)
    {
        Assert.False(DelaysAt(0));

        Connect(roundTrip, at: 0);
        Connect(roundTrip, at: delay - 1);

        Assert.True(DelaysAt(delay - 1));
        Assert.False(DelaysAt(delay));
    }

    [Fact]
    public void The_answer_of_a_member_ends_the_delay()
    {
        Connect(400, at: 0);
        _answered.Add(Peer);

        Assert.False(DelaysAt(1));
    }

    [Fact]
    public void No_election_after_the_first_is_delayed()
    {
        _claims.OnLeader();
        Connect(400, at: 0);

        Assert.False(DelaysAt(1));
    }

    private void Connect(int roundTrip, int at) =>
        _claims.OnConnected(
            new PeerConnected(Peer, TimeSpan.FromMilliseconds(roundTrip)),
            TimeSpan.FromMilliseconds(at)
        );

    private bool DelaysAt(int ms) => _claims.DelaysElection(TimeSpan.FromMilliseconds(ms));
}
