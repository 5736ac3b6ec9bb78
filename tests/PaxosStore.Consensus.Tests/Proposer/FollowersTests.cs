namespace PaxosStore.Consensus.Tests;

public sealed class FollowersTests
{
    private static readonly MemberId Member = new(2);
    private readonly Followers _followers = new(window: 3);

    [Fact]
    public void A_follower_is_not_alive_before_its_first_response()
    {
        Assert.False(_followers.IsAlive(Member));
        Ask(1);
        Assert.False(_followers.IsAlive(Member));
    }

    [Fact]
    public void A_follower_is_alive_if_it_answered_a_recent_heartbeat()
    {
        Ask(1, 2, 3);
        _followers.Acknowledge(Member, new Slot(7), Slot.Zero, 1);
        Assert.True(_followers.IsAlive(Member));
        Ask(5);
        Assert.False(_followers.IsAlive(Member));
    }

    [Fact]
    public void A_delayed_response_does_not_prove_that_a_follower_is_alive()
    {
        Ask(10, 20, 30, 40);
        _followers.Acknowledge(Member, new Slot(7), Slot.Zero, 19);
        Assert.False(_followers.IsAlive(Member));
        _followers.Acknowledge(Member, new Slot(7), Slot.Zero, 20);
        Assert.True(_followers.IsAlive(Member));
        _followers.Acknowledge(Member, new Slot(7), Slot.Zero, 11);
        Assert.True(_followers.IsAlive(Member));
    }

    [Fact]
    public void A_follower_on_a_slow_link_is_alive_while_its_responses_arrive_steadily()
    {
        for (var number = 1; number <= 20; number++)
        {
            Ask(number);
            _followers.Acknowledge(Member, Slot.Zero, Slot.Zero, Math.Max(0, number - 10));
        }

        Ask(21, 22);
        Assert.True(_followers.IsAlive(Member));
        Ask(23);
        Assert.False(_followers.IsAlive(Member));
    }

    [Fact]
    public void A_late_response_does_not_lower_a_followers_position()
    {
        Assert.Equal(Slot.Zero, _followers.GetChosenSlot(Member));
        _followers.Acknowledge(Member, new Slot(7), Slot.Zero, 2);
        _followers.Acknowledge(Member, new Slot(5), Slot.Zero, 1);
        Assert.Equal(new Slot(7), _followers.GetChosenSlot(Member));
    }

    [Fact]
    public void Lag_is_measured_at_the_time_of_the_request()
    {
        Ask(1, 2);
        Assert.Null(_followers.Lag(Member));
        _followers.Acknowledge(Member, new Slot(130), Slot.Zero, 2);
        Ask(3);
        Assert.Equal(70, _followers.Lag(Member));

        // A confirmation between two heartbeats.
        _followers.Acknowledge(Member, new Slot(290), Slot.Zero, 4);
        Ask(5);
        Assert.Equal(10, _followers.Lag(Member));
    }

    private void Ask(params long[] numbers)
    {
        foreach (var number in numbers)
        {
            _followers.RecordHeartbeat(number, new Slot(100 * number));
        }
    }
}
