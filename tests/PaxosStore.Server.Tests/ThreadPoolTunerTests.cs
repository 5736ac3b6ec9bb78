using PaxosStore.Server.Hosting;

namespace PaxosStore.Server.Tests;

/// <summary>Tests when the thread pool on a small machine adds and removes its second worker.</summary>
public sealed class ThreadPoolTunerTests
{
    private readonly ThreadPoolTuner _pace = new();
    private TimeSpan _now;
    private TimeSpan _cpu;
    private long _completed;

    [Fact]
    public void One_worker_is_enough_while_it_makes_progress() =>
        Assert.All(SampleWorkers(200, cores: 0.5), workers => Assert.Equal(1, workers));

    [Fact]
    public void A_stalled_worker_with_queued_work_immediately_adds_a_worker_for_one_second()
    {
        SampleWorkers(20, cores: 0.1);
        Assert.Equal(2, Sample(cores: 0.1, completed: 0));
        Assert.Equal(39, SampleWorkers(80, cores: 0.1).Count(workers => workers == 2));
    }

    [Fact]
    public void A_long_work_item_adds_no_worker_if_the_queue_is_empty()
    {
        SampleWorkers(20, cores: 0.1);
        Assert.Equal(1, Sample(cores: 0.1, completed: 0, pending: 0));
    }

    [Fact]
    public void A_node_that_saturates_a_core_gets_a_second_worker_within_two_intervals()
    {
        SampleWorkers(20, cores: 0.5);
        Assert.Equal(2, SampleWorkers(20, cores: 0.95)[^1]);
        Assert.Equal(1, SampleWorkers(80, cores: 0.5)[^1]);
    }

    private int[] SampleWorkers(int count, double cores) => [.. Enumerable.Range(0, count).Select(_ => Sample(cores))];

    private int Sample(double cores, int completed = 10, int pending = 3)
    {
        _now += ThreadPoolTuner.Period;
        _cpu += ThreadPoolTuner.Period * cores;
        _completed += completed;
        return _pace.Sample(_now, _cpu, _completed, pending);
    }
}
