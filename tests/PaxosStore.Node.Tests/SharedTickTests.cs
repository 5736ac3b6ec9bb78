using Microsoft.Extensions.Time.Testing;

namespace PaxosStore.Node.Tests;

public sealed class SharedTickTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _calls = [];
    private readonly SharedTick _tick;
    private int _nowMs;

    public SharedTickTests() => _tick = new SharedTick(_time, TimeSpan.FromMilliseconds(100));

    public void Dispose() => _tick.Dispose();

    [Fact]
    public void Timers_that_start_at_different_times_run_together_and_the_most_frequent_first()
    {
        AdvanceTo(30);
        using var check = Start("check", 200);
        AdvanceTo(70);
        using var heartbeat = Start("heartbeat", 100);
        AdvanceTo(300);

        Assert.Equal(["heartbeat 100", "heartbeat 200", "check 200", "heartbeat 300"], _calls);
    }

    [Theory]
    [InlineData(50)]
    [InlineData(250)]
    [InlineData(5_000)]
    public void A_period_that_does_not_suit_the_tick_stays_exact(int periodMs)
    {
        AdvanceTo(30);
        using var timer = Start("own", periodMs);
        AdvanceTo(30 + periodMs);

        Assert.Equal($"own {30 + periodMs}", Assert.Single(_calls));
    }

    [Fact]
    public void A_changed_or_disposed_timer_leaves_the_tick()
    {
        Start("disposed", 100).Dispose();
        using var changed = Start("changed", 100);
        changed.Change(TimeSpan.FromMilliseconds(150), Timeout.InfiniteTimeSpan);
        AdvanceTo(500);

        Assert.Equal("changed 150", Assert.Single(_calls));
    }

    [Fact]
    public async Task A_timer_that_blocks_delays_no_light_work()
    {
        var interval = TimeSpan.FromMilliseconds(10);
        using var tick = new SharedTick(interval);
        var isBlocked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var ranMeanwhile = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var blocking = tick.CreateTimer(_ => Block(), null, interval, interval);
        await isBlocked.Task.WaitAsync(Limit);

        using var light = SharedTick.RunLightly(
            tick,
            () => ranMeanwhile.TrySetResult(Thread.CurrentThread.Name),
            interval
        );

        Assert.Equal("tick", await ranMeanwhile.Task.WaitAsync(Limit));

        void Block()
        {
            if (isBlocked.TrySetResult())
            {
                ranMeanwhile.Task.Wait(2 * Limit);
            }
        }
    }

    private ITimer Start(string name, int periodMs)
    {
        var period = TimeSpan.FromMilliseconds(periodMs);
        return _tick.CreateTimer(_ => _calls.Add($"{name} {_nowMs}"), null, period, period);
    }

    private void AdvanceTo(int ms)
    {
        while (_nowMs < ms)
        {
            _nowMs += 10;
            _time.Advance(TimeSpan.FromMilliseconds(10));
        }
    }
}
