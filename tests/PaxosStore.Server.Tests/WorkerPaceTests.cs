using PaxosStore.Server.Hosting;

namespace PaxosStore.Server.Tests;

/// <summary>Tests when the thread pool on a small machine adds and removes its second worker.</summary>
public sealed class WorkerPaceTests
{
    private readonly WorkerPace _pace = new();
    private TimeSpan _now;
    private TimeSpan _cpu;
    private long _completed;

    [Fact]
    public void One_worker_that_gets_on_is_enough() =>
        Assert.All(Looks(200, cores: 0.5), workers => Assert.Equal(1, workers));

    [Fact]
    public void A_worker_that_stands_still_while_others_wait_gets_help_at_once_and_for_a_second()
    {
        Looks(20, cores: 0.1);
        Assert.Equal(2, Sample(cores: 0.1, completed: 0));
        Assert.Equal(39, Looks(80, cores: 0.1).Count(workers => workers == 2));
    }

    [Fact]
    public void A_worker_at_a_long_piece_of_work_that_nobody_waits_behind_needs_none()
    {
        Looks(20, cores: 0.1);
        Assert.Equal(1, Sample(cores: 0.1, completed: 0, pending: 0));
    }

    [Fact]
    public void A_node_that_needs_a_core_for_itself_gets_a_second_worker_within_two_stretches()
    {
        Looks(20, cores: 0.5);
        Assert.Equal(2, Looks(20, cores: 0.95)[^1]);
        Assert.Equal(1, Looks(80, cores: 0.5)[^1]);
    }

    private int[] Looks(int count, double cores) => [.. Enumerable.Range(0, count).Select(_ => Sample(cores))];

    private int Sample(double cores, int completed = 10, int pending = 3)
    {
        _now += WorkerPace.Period;
        _cpu += WorkerPace.Period * cores;
        _completed += completed;
        return _pace.Sample(_now, _cpu, _completed, pending);
    }
}
