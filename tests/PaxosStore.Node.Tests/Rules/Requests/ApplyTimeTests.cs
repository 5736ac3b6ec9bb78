using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Rules.Requests;

namespace PaxosStore.Node.Tests.Rules.Requests;

/// <summary>A caller has only as many writes on their way as take about 40 ms to apply.</summary>
public sealed class ApplyTimeTests
{
    private readonly TrackerHarness _harness;
    private TimeSpan _commandTime;
    private TimeSpan _clock;

    public ApplyTimeTests() =>
        _harness = new TrackerHarness(new KvStateMachine { Clock = () => _clock += _commandTime }).OpenSession();

    [Theory]
    [InlineData(0.01, 992)]
    [InlineData(10, 4)]
    [InlineData(500, 1)]
    public void The_measured_time_decides_how_many_writes_leave_together(double milliseconds, int expected)
    {
        Flood(TimeSpan.FromMilliseconds(milliseconds));

        Assert.Equal(expected, _harness.ExpectProposal().Commands.Length);
    }

    [Fact]
    public void Another_caller_and_the_own_renewals_pass_slow_writes()
    {
        var flood = Flood(TimeSpan.FromSeconds(1));
        var slow = _harness.ExpectProposal();

        var other = _harness.Write("other");
        var renewal = _harness.Write(new LeaseKeepAliveCommand([1]) { Origin = Flooder });
        _harness.Choose(slow, _harness.ExpectProposal());

        Assert.True(other.Completion.Task.IsCompletedSuccessfully && renewal.Completion.Task.IsCompletedSuccessfully);
        Assert.Equal(9, flood.Count(write => write.Completion.Task.IsCompleted));
    }

    [Fact]
    public void A_cancelled_write_keeps_its_place_in_the_window_for_a_while()
    {
        var flood = Flood(TimeSpan.FromSeconds(1));
        _harness.ExpectProposal();

        flood[8].Completion.SetCanceled();
        _harness.Tick(TimeSpan.FromSeconds(0.1));
        Assert.Empty(_harness.TakeSent().OfType<Propose>());

        _harness.Tick(TimeSpan.FromSeconds(2));
        Assert.Single(_harness.TakeSent().OfType<Propose>());
    }

    [Fact]
    public void A_write_that_a_lost_leader_had_frees_its_place()
    {
        Flood(TimeSpan.FromSeconds(1));
        var lost = _harness.ExpectProposal();

        _harness.Tracker.OnLeaderChanged(TrackerHarness.OtherLeader, _harness.Now);

        Assert.Equal(lost.Commands.Single(), _harness.ExpectProposal().Commands.Single());
    }

    private static Author Flooder => new(ChangeSource.Etcd, address: "192.0.2.1");

    /// <summary>Submits 1,000 writes, and applies the eight that may leave before the first measurement.</summary>
    private List<PendingWrite> Flood(TimeSpan commandTime)
    {
        _commandTime = commandTime;
        var put = Commands.Put("key", "value") with { Origin = Flooder };
        var writes = Enumerable.Repeat(put, 1_000).Select(_harness.Write).ToList();
        var first = _harness.ExpectProposal();
        Assert.Equal(8, first.Commands.Length);
        _harness.Choose(first);
        return writes;
    }
}
