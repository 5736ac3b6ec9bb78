using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Watchers that request progress notifications always have an uncompacted revision to resume from. Only the first
/// compaction can precede its notification.
/// </summary>
public sealed class WatchProgressTests
{
    private readonly StateMachineHarness _machine = new();

    /// <summary>
    /// Every five minutes, Kubernetes compacts to the revision of five minutes ago. Periodic auto-compaction does the
    /// same in smaller steps.
    /// </summary>
    [Theory]
    [InlineData(300, 1)]
    [InlineData(360, 10)]
    [InlineData(6, 10)]
    public void Periodic_compaction_never_removes_the_resume_revision(double seconds, int lag)
    {
        var random = new Random(lag);
        using var quiet = Open("quiet");
        using var rare = Open("rare");
        var quietLastSeen = 1L;
        var rareLastSeen = 1L;
        var current = new List<long>();
        for (var round = 0; round < 60; round++)
        {
            var writes = random.Next(4) == 0 ? random.Next(400) : random.Next(5);
            for (var i = 0; i < writes; i++)
            {
                _machine.Put(random.Next(50) == 0 ? "rare" : "busy", "v");
            }

            _machine.Tick(seconds);
            ReadProgress(rare, ref rareLastSeen);
            current.Add(_machine.View.Revision);
            if (round < lag)
            {
                continue;
            }

            var target = current[round - lag];
            if (_machine.View.CompactRevision < 1)
            {
                _machine.Run(new CompactCommand(target));
                ReadProgress(quiet, ref quietLastSeen);
                ReadProgress(rare, ref rareLastSeen);
            }

            Assert.True(
                quietLastSeen + 1 >= target,
                $"round {round}: {quietLastSeen} was reported, but compaction is at {target}"
            );
            Assert.True(
                rareLastSeen + 1 >= target,
                $"round {round}: {rareLastSeen} was reported, but compaction is at {target}"
            );
            if (target > _machine.View.CompactRevision)
            {
                _machine.Run(new CompactCommand(target));
            }

            ReadProgress(quiet, ref quietLastSeen);
            ReadProgress(rare, ref rareLastSeen);
        }
    }

    [Fact]
    public void Revision_based_compaction_sends_timely_but_infrequent_progress_notifications()
    {
        using var quiet = Open("quiet");
        var lastSeen = 1L;
        var notifications = 0;
        for (var second = 0; second < 600; second++)
        {
            for (var i = 0; i < 10; i++)
            {
                _machine.Put("busy", "v");
            }

            _machine.Tick(1);
            var target = _machine.View.Revision - 1000;
            if (target <= 1)
            {
                continue;
            }

            Assert.True(
                notifications == 0 || lastSeen + 1 >= target,
                $"{lastSeen} was reported, but compaction is at {target}"
            );
            _machine.Run(new CompactCommand(target));
            if (ReadProgress(quiet, ref lastSeen))
            {
                notifications++;
            }
        }

        Assert.InRange(notifications, 10, 21);
    }

    [Fact]
    public void Progress_is_reported_only_after_all_events_are_read()
    {
        using var watcher = Open("a");
        for (var i = 0; i < 5; i++)
        {
            _machine.Put("a", "v");
        }

        _machine.Put("b", "v");
        _machine.Run(new CompactCommand(2));
        Assert.True(watcher.TryRead(1) is { IsProgressDue: false, CaughtUp: false, Events.Count: 1 });
        Assert.True(watcher.TryRead(1000) is { IsProgressDue: true, Events.Count: 4, Revision: 7 });
        Assert.True(watcher.TryRead(1000) is { IsProgressDue: false, Events.Count: 0 });
    }

    [Fact]
    public void A_resumed_watcher_gets_progress_but_a_future_watcher_does_not()
    {
        for (var i = 0; i < 9; i++)
        {
            _machine.Put("b", "v");
        }

        _machine.Run(new CompactCommand(5));
        using var resumed = Open("a", start: 6);
        using var future = Open("a", start: 20);
        Assert.True(resumed.TryRead(1000) is { IsProgressDue: true, Revision: 10 });
        _machine.Run(new CompactCommand(10));
        Assert.False(future.TryRead(1000).IsProgressDue);
    }

    [Fact]
    public void A_watcher_gets_no_progress_unless_it_requests_it()
    {
        using var watcher = _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey(Bytes.Of("a")), 0));
        var woken = 0;
        watcher.OnReady(() => woken++);
        _machine.Put("b", "v");
        _machine.Run(new CompactCommand(2));
        Assert.False(watcher.TryRead(1000).IsProgressDue);
        Assert.Equal(0, woken);
    }

    private IKvWatcher Open(string key, long start = 0) =>
        _machine.State.Watches.Open(new WatchSpec(KeyRange.SingleKey(Bytes.Of(key)), start) { Progress = true });

    // Tracks the revision that a client would resume after: that of the last event or progress notification.
    private static bool ReadProgress(IKvWatcher watcher, ref long lastSeen)
    {
        var batch = watcher.TryRead(int.MaxValue);
        if (batch.Events.Count > 0)
        {
            lastSeen = batch.Events[^1].Kv.ModRevision;
        }

        if (batch.IsProgressDue)
        {
            lastSeen = batch.Revision;
        }

        return batch.IsProgressDue;
    }
}
