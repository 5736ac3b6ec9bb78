namespace PaxosStore.Consensus.Tests;

/// <summary>Each operation of the cluster lasts 12 s, of which the leader is idle for nearly all.</summary>
public class IdleTimeTests
{
    private readonly PureCluster _cluster = new(3);

    private TimeSpan LogTime => _cluster.Leading.Learner.Base.Clock.Time;

    [Fact]
    public void A_successor_adds_the_time_that_the_heartbeats_have_reported()
    {
        var before = WriteAndReport();
        var slots = _cluster.Leading.Learner.LastDeliveredSlot;
        _cluster.Run();
        Assert.Equal((before, slots), (LogTime, _cluster.Leading.Learner.LastDeliveredSlot));

        _cluster.Stop(_cluster.Leader!.Value);

        Assert.InRange((LogTime - before).TotalSeconds, 23.8, 24);
    }

    [Fact]
    public void Idle_time_that_a_later_slot_holds_does_not_count_again()
    {
        WriteAndReport();
        _cluster.Leading.Proposer.ReportsIdleTime = false;
        _cluster.Write("holds the reported time");
        var before = LogTime;

        _cluster.Stop(_cluster.Leader!.Value);

        Assert.Equal(before, LogTime);
    }

    [Fact]
    public void A_restart_of_all_members_loses_the_idle_time()
    {
        var before = WriteAndReport();

        _cluster.Stop(1, 2, 3);
        _cluster.Start(1, 2, 3);

        Assert.Equal(before, LogTime);
    }

    private TimeSpan WriteAndReport()
    {
        _cluster.Leading.Proposer.ReportsIdleTime = true;
        _cluster.Write("renews a lease");
        return LogTime;
    }
}
