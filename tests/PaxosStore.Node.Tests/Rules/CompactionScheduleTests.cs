using PaxosStore.Kv.Machine;
using PaxosStore.Node.Rules;

namespace PaxosStore.Node.Tests.Rules;

/// <summary>Auto-compaction keeps at least the configured retention, and only slightly more.</summary>
public sealed class CompactionScheduleTests
{
    private readonly CompactionSchedule _schedule = new();

    [Theory]
    [InlineData(5, 1)]
    [InlineData(600, 60)]
    [InlineData(3600, 360)]
    [InlineData(36000, 360)]
    public void Revisions_are_sampled_ten_times_per_retention_period(int retention, int interval) =>
        Assert.Equal(
            TimeSpan.FromSeconds(interval),
            CompactionSchedule.Interval(new Retention(TimeSpan.FromSeconds(retention)))
        );

    [Theory]
    [InlineData(5)]
    [InlineData(600)]
    [InlineData(36000)]
    public void Revisions_are_compacted_soon_after_the_retention_period_but_never_before(int seconds)
    {
        var retention = TimeSpan.FromSeconds(seconds);
        var rule = new Retention(retention);
        var written = new List<TimeSpan>();
        for (var i = 0; i < 1000; i++)
        {
            // Write one revision, then query the schedule.
            var now = CompactionSchedule.Interval(rule) * i;
            written.Add(now);
            var target = _schedule.Target(rule, now, written.Count);
            Assert.Equal(written.Count(at => now - at >= retention), target);
        }
    }

    [Fact]
    public void Frequent_calls_change_nothing()
    {
        var retention = new Retention(TimeSpan.FromSeconds(100));
        for (var i = 0; i < 100_000; i++)
        {
            Assert.Equal(0, _schedule.Target(retention, TimeSpan.FromMilliseconds(i), 5 + i));
        }

        Assert.Equal(5, _schedule.Target(retention, retention.Age, 200_000));
    }

    [Theory]
    [InlineData(100, 1, 0)]
    [InlineData(100, 100, 0)]
    [InlineData(100, 123, 23)]
    [InlineData(0, 123, 0)]
    public void The_newest_revisions_are_retained(long kept, long revision, long target)
    {
        var retention = new Retention(Revisions: kept);
        _schedule.Target(retention, TimeSpan.Zero, revision);

        Assert.Equal(target, _schedule.Target(retention, TimeSpan.FromMinutes(5), revision));
    }

    [Fact]
    public void Revision_mode_compacts_every_five_minutes_and_not_at_its_start()
    {
        _schedule.Target(Retention.Default, TimeSpan.Zero, 1000);

        var changes = Enumerable
            .Range(0, 700)
            .Select(second => _schedule.Target(new(Revisions: 10), TimeSpan.FromSeconds(second), 1000 + second))
            .Distinct();

        Assert.Equal([0, 1290, 1590], changes.ToList());
    }

    [Fact]
    public void A_revision_is_retained_while_either_limit_covers_it()
    {
        var retention = new Retention(TimeSpan.FromSeconds(10), Revisions: 100);
        Assert.Equal(0, _schedule.Target(default, TimeSpan.Zero, 500));
        Assert.Equal(0, _schedule.Target(retention, TimeSpan.Zero, 500));
        Assert.Equal(420, _schedule.Target(retention, TimeSpan.FromSeconds(10), 520));
        Assert.Equal(500, _schedule.Target(retention, TimeSpan.FromSeconds(11), 900));
    }
}
