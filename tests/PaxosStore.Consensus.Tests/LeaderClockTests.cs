namespace PaxosStore.Consensus.Tests;

public class LeaderClockTests
{
    private static TimeSpan S(double seconds) => TimeSpan.FromSeconds(seconds);

    [Fact]
    public void The_clock_adds_elapsed_time_to_the_log_time_at_takeover()
    {
        var clock = new LeaderClock(SafetyRules.Paxos, start: S(100), now: S(7), limit: S(1));
        clock.RecordRequest(1, S(7));
        clock.Acknowledge(1, S(7));

        Assert.Equal(S(100.5), clock.Read(S(7.5)));
    }

    [Fact]
    public void The_clock_does_not_run_until_a_quorum_knows_its_start()
    {
        var clock = new LeaderClock(SafetyRules.Paxos, start: S(100), now: S(0), limit: S(1));
        clock.RecordRequest(1, S(0));
        Assert.Equal(S(100), clock.Read(S(0.5)));
        Assert.True(clock.IsPaused(S(0.5)));

        // A successor may have resumed from the request as soon as it was sent.
        clock.Acknowledge(1, S(0.5));
        Assert.Equal(S(100.75), clock.Read(S(0.75)));
    }

    [Fact]
    public void An_unconfirmed_clock_stops_and_does_not_make_up_the_missed_time()
    {
        var clock = new LeaderClock(SafetyRules.Paxos, start: S(100), now: S(0), limit: S(1));
        Assert.Equal(S(100), clock.RecordRequest(1, S(0)));
        clock.Acknowledge(1, S(0));

        Assert.Equal(S(101), clock.RecordRequest(2, S(3600)));
        Assert.Equal(S(101), clock.Read(S(3600.25)));

        clock.Acknowledge(2, S(3600.25));
        Assert.Equal(S(101.5), clock.Read(S(3600.5)));
    }

    /// <summary>
    /// Responses that arrived during a pause do not confirm the time since then: another leader may have counted it.
    /// </summary>
    [Fact]
    public void A_response_to_a_message_from_before_a_pause_does_not_restart_the_clock()
    {
        var clock = new LeaderClock(SafetyRules.Paxos, start: S(100), now: S(0), limit: S(1));
        clock.RecordRequest(1, S(0));
        clock.Acknowledge(1, S(0));
        clock.RecordRequest(2, S(0.5));
        clock.RecordRequest(3, S(3600));

        clock.Acknowledge(2, S(3600));
        Assert.True(clock.IsPaused(S(3600)));

        clock.Acknowledge(3, S(3600));
        Assert.False(clock.IsPaused(S(3600)));
    }
}
