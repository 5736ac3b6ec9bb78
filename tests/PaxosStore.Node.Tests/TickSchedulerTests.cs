using Akka.Actor;
using Akka.Configuration;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Node.Hosting;

namespace PaxosStore.Node.Tests;

public sealed class TickSchedulerTests : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _runs = [];
    private readonly SharedTick _tick;
    private readonly ActorSystem _system;

    public TickSchedulerTests()
    {
        _tick = new SharedTick(_time, Interval);
        var silent = ConfigurationFactory.ParseString("akka { loglevel = OFF, stdout-loglevel = OFF }");
        _system = TickScheduler.StartWith(_tick, silent, config => ActorSystem.Create("test", config));
    }

    private IActionScheduler Scheduler => _system.Scheduler.Advanced;

    public void Dispose()
    {
        _system.Dispose();
        _tick.Dispose();
    }

    [Fact]
    public void Work_runs_once_and_never_before_its_delay()
    {
        _time.Advance(Interval * 0.9);
        Scheduler.ScheduleOnce(Interval, () => Note("once"));

        Advance(ticks: 5);

        Assert.Equal(["once 2"], _runs);
    }

    [Fact]
    public void Repeated_work_joins_the_multiples_of_its_period_until_it_is_cancelled()
    {
        var repeated = Scheduler.ScheduleRepeatedlyCancelable(TimeSpan.Zero, 3 * Interval, () => Note("again"));

        Advance(ticks: 7);
        repeated.Cancel();
        Advance(ticks: 7);

        Assert.Equal(["again 1", "again 3", "again 6"], _runs);
    }

    [Fact]
    public void Work_that_fails_ends_no_other()
    {
        Scheduler.ScheduleOnce(Interval, () => throw new InvalidOperationException());
        Scheduler.ScheduleOnce(Interval, () => Scheduler.ScheduleOnce(Interval, () => Note("follow-up")));

        Advance(ticks: 5);

        Assert.Equal(["follow-up 4"], _runs);
    }

    private void Note(string name) => _runs.Add($"{name} {_tick.Count}");

    private void Advance(int ticks) => _time.Advance(ticks * Interval);
}
