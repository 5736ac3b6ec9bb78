using CsCheck;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>Tests installing a newer state on a lagging state machine while watchers are open.</summary>
public class InstallTests
{
    private sealed class Reader(IKvWatcher watcher, long start)
    {
        public long Start { get; } = start;

        public IKvWatcher Watcher { get; } = watcher;

        public List<KvEvent> Events { get; } = [];

        public int Woken { get; set; }

        public KvException? Error { get; private set; }

        public void Read(int maxBytes)
        {
            try
            {
                if (Error is null)
                {
                    Events.AddRange(Watcher.TryRead(maxBytes).Events);
                }
            }
            catch (KvException e)
            {
                Error = e;
            }
        }

        public void ReadAll()
        {
            for (var caughtUp = false; Error is null && !caughtUp; )
            {
                try
                {
                    var batch = Watcher.TryRead(60);
                    Events.AddRange(batch.Events);
                    caughtUp = batch.CaughtUp || batch.Events.Count == 0;
                }
                catch (KvException e)
                {
                    Error = e;
                }
            }
        }
    }

    /// <summary>
    /// Watchers with different start revisions read before and after a newer state is installed. Each must receive all
    /// its events exactly once and in order, or fail with Compacted if its next revision was compacted.
    /// </summary>
    [Fact]
    public void Watchers_continue_after_an_install_or_get_Compacted() =>
        Gen.Select(
                Gens.Batch.Array[0, 10],
                Gens.Batch.Array[0, 10],
                Gens.Batch.Array[0, 6],
                Gen.Int[0, 2].Array[40],
                Gen.Bool
            )
            .Sample(
                (before, missed, after, readModes, readImmediately) =>
                {
                    var behind = new StateMachineHarness();
                    var ahead = new StateMachineHarness();
                    using var everything = ahead.State.Watches.Open(new WatchSpec(Bytes.AllKeys, 1));
                    var allEvents = new List<KvEvent>();
                    ApplyBatches(before, [behind, ahead], everything, allEvents);
                    var readers = Enumerable.Range(0, 20).Select(i => Open(behind, i)).ToList();
                    ApplyBatches(after[..(after.Length / 2)], [behind, ahead], everything, allEvents);
                    for (var i = 0; i < readers.Count; i++)
                    {
                        if (readModes[i] == 1)
                        {
                            readers[i].Read(40);
                        }

                        if (readModes[i] == 2)
                        {
                            readers[i].ReadAll();
                        }

                        readers[i].Woken = 0;
                    }

                    var old = behind.View.Revision;
                    ApplyBatches(missed, [ahead], everything, allEvents);
                    var newer = Bytes.Restore(Bytes.Snapshot(ahead.View));
                    behind.State.Install(newer);
                    Assert.All(readers, reader => Assert.Equal(1, reader.Woken));
                    Assert.Equal(Bytes.Digest(ahead.View), Bytes.Digest(behind.View));
                    behind = ahead.On(behind.State);
                    foreach (var (reader, i) in readers.Select((r, i) => (r, i)))
                    {
                        if (readImmediately)
                        {
                            reader.ReadAll();
                        }
                        else if (readModes[20 + i] == 1)
                        {
                            reader.Read(40);
                        }
                    }

                    var compacted = ahead.View.CompactRevision;
                    ApplyBatches(after[(after.Length / 2)..], [behind, ahead], everything, allEvents);
                    foreach (var reader in readers)
                    {
                        Check(reader, allEvents, behind.View, old, readImmediately ? compacted : null);
                    }
                },
                iter: Profile.Cases(3_000),
                threads: 2
            );

    private static Reader Open(StateMachineHarness machine, int index)
    {
        // Mix single-key and full-range watchers, with past and future start revisions.
        var start = index * 2L;
        var range = index % 3 == 0 ? KeyRange.SingleKey(Bytes.Of("a")) : Bytes.AllKeys;
        var watcher = machine.State.Watches.Open(new WatchSpec(range, start));
        var reader = new Reader(watcher, start == 0 ? watcher.CreatedRevision + 1 : start);
        watcher.OnReady(() => reader.Woken++);
        return reader;
    }

    private static void ApplyBatches(
        (int Seconds, KvCommand[] Commands)[] batches,
        StateMachineHarness[] machines,
        IKvWatcher everything,
        List<KvEvent> allEvents
    )
    {
        foreach (var (seconds, commands) in batches)
        {
            foreach (var machine in machines)
            {
                machine.Tick(seconds);
            }

            // Read the events of expired leases before a command can compact them.
            allEvents.AddRange(everything.TryRead(int.MaxValue).Events);
            foreach (var command in commands)
            {
                foreach (var machine in machines)
                {
                    machine.Run(command);
                }

                allEvents.AddRange(everything.TryRead(int.MaxValue).Events);
            }

            foreach (var machine in machines)
            {
                machine.Tick(0);
            }

            allEvents.AddRange(everything.TryRead(int.MaxValue).Events);
        }
    }

    private static void Check(Reader reader, List<KvEvent> allEvents, KvView view, long old, long? compactedAtInstall)
    {
        reader.ReadAll();
        using var watcher = reader.Watcher;
        var range = ((KvWatcher)watcher).Range;
        var expected = allEvents
            .Where(e =>
                e.Kv.ModRevision >= reader.Start && range.Contains(KeyRange.InternalKey(KeySpace.User, e.Kv.Key.Span))
            )
            .ToList();
        var seen = reader.Events.Count;
        Assert.Equal(Show(expected.Take(seen)), Show(reader.Events));
        if (reader.Error is null)
        {
            Assert.Equal(expected.Count, seen);
            Assert.True(watcher.DeliveredThrough >= Math.Min(view.Revision, reader.Start - 1));
            return;
        }

        // The watcher's next revision is compacted. It has received all its events up to DeliveredThrough.
        Assert.Equal(KvErrorCode.Compacted, reader.Error.Code);
        Assert.True(watcher.DeliveredThrough < view.CompactRevision);
        if (compactedAtInstall is { } compacted && reader.Start <= old + 1)
        {
            Assert.True(
                watcher.DeliveredThrough + 1 < compacted || view.CompactRevision > compacted,
                "the watcher failed although its next revision was available"
            );
        }
    }

    /// <summary>
    /// Formats events without their previous versions, which only one state machine may have compacted.
    /// </summary>
    private static IEnumerable<string> Show(IEnumerable<KvEvent> events) =>
        events.Select(e =>
            $"{e.Kv.ModRevision} {e.IsDelete} {Bytes.Text(e.Kv.Key)} {Bytes.Text(e.Kv.Value)} {e.Kv.Version}"
        );

    [Fact]
    public void An_idle_watcher_survives_compaction_of_revisions_before_the_install()
    {
        var behind = new StateMachineHarness();
        var ahead = new StateMachineHarness();
        using var idle = behind.State.Watches.Open(new WatchSpec(KeyRange.SingleKey(Bytes.Of("quiet")), 1));
        Assert.Empty(idle.TryRead(100).Events);
        foreach (var machine in new[] { behind, ahead })
        {
            for (var i = 0; i < 50; i++)
            {
                machine.Put("busy", "v");
            }
        }

        // The old state ends at revision 51.
        ahead.Put("quiet", "v");
        ahead.Put("busy", "v");
        ahead.Run(new CompactCommand(52));
        ahead.Tick(0);
        behind.State.Install(Bytes.Restore(Bytes.Snapshot(ahead.View)));
        Assert.Equal(52, Assert.Single(idle.TryRead(100).Events).Kv.ModRevision);
        Assert.Equal(53, idle.DeliveredThrough);
    }

    [Fact]
    public void A_watcher_with_a_future_start_revision_gets_no_earlier_events()
    {
        var behind = new StateMachineHarness();
        var ahead = new StateMachineHarness();
        using var far = behind.State.Watches.Open(new WatchSpec(Bytes.AllKeys, 12));
        using var near = behind.State.Watches.Open(new WatchSpec(Bytes.AllKeys, 5));
        for (var i = 0; i < 8; i++)
        {
            ahead.Put("k", "v");
        }

        behind.State.Install(Bytes.Restore(Bytes.Snapshot(ahead.View)));
        Assert.True(far.TryRead(100) is { CaughtUp: false, Events.Count: 0, Revision: 9 });
        Assert.Equal(11, far.DeliveredThrough);
        Assert.Equal([5L, 6, 7, 8, 9], near.TryRead(10_000).Events.Select(e => e.Kv.ModRevision));
        behind = ahead.On(behind.State);
        for (var i = 0; i < 5; i++)
        {
            behind.Put("k", "v");
        }

        Assert.Equal([12L, 13, 14], far.TryRead(10_000).Events.Select(e => e.Kv.ModRevision));
    }

    [Fact]
    public void Install_rejects_an_older_or_already_installed_state()
    {
        var behind = new StateMachineHarness();
        var ahead = new StateMachineHarness();
        behind.Put("k", "v");
        Assert.Throws<InvalidOperationException>(() => behind.State.Install(ahead.State));
        Assert.Throws<InvalidOperationException>(() => behind.State.Install(behind.State));
        ahead.Put("k", "v");
        behind.State.Install(ahead.State);
        behind = ahead.On(behind.State);
        Assert.Throws<InvalidOperationException>(() => ahead.Put("k", "w"));
        Assert.Throws<InvalidOperationException>(() => new StateMachineHarness().State.Install(ahead.State));
        Assert.Equal(3, behind.Put("k", "w").Revision);

        // At equal revisions the higher slot wins.
        var idle = new StateMachineHarness();
        var fresh = new StateMachineHarness();
        idle.Tick(0);
        Assert.Throws<InvalidOperationException>(() => idle.State.Install(fresh.State));
        fresh.Tick(0);
        idle.State.Install(fresh.State);
    }

    /// <summary>
    /// Pins of the old state do not hold back trimming of the new one, and the pinned state stays complete.
    /// </summary>
    [Fact]
    public void A_pinned_view_stays_valid_after_an_install()
    {
        var behind = new StateMachineHarness();
        var ahead = new StateMachineHarness();
        for (var i = 0; i < 20; i++)
        {
            behind.Put("k" + (i % 3), "v" + i);
        }

        for (var i = 0; i < 60; i++)
        {
            ahead.Put("k" + (i % 3), "v" + i);
        }

        ahead.Run(new CompactCommand(50));
        using var pin = behind.State.PinView();
        var before = Bytes.Snapshot(pin.View);
        behind.State.Install(Bytes.Restore(Bytes.Snapshot(ahead.View)));
        behind = ahead.On(behind.State);
        behind.Run(new CompactCommand(60));
        for (var i = 0; i < 5; i++)
        {
            behind.Tick(0);
        }

        Assert.Equal(before, Bytes.Snapshot(pin.View));
        Assert.Equal(KvErrorCode.Compacted, Assert.Throws<KvException>(() => behind.Get("k0", 59)).Code);
        Assert.Equal(1, behind.Get("k0", 60).Count);
    }

    /// <summary>
    /// Watchers read while states are installed. They receive each event exactly once and in order, or fail with
    /// Compacted.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task Watchers_miss_nothing_while_states_are_installed()
    {
        var behind = new StateMachineHarness();
        var ahead = new StateMachineHarness();
        const int Rounds = 400;
        using var stop = new CancellationTokenSource();
        var completed = 0L;
        var interrupted = 0L;
        var state = behind.State;
        var readers = Enumerable
            .Range(0, 2)
            .Select(reader =>
                Task.Factory.StartNew(
                    () =>
                    {
                        for (var round = 0; !stop.IsCancellationRequested; round++)
                        {
                            // From revision 2 on, every revision has one event.
                            var start = round % 2 == 0 ? 0 : Math.Max(2, state.View.Revision + (round % 9) - 3);
                            using var watcher = state.Watches.Open(new WatchSpec(Bytes.AllKeys, start));
                            var next = watcher.DeliveredThrough + 1;
                            try
                            {
                                for (var reads = 0; reads < 200 && !stop.IsCancellationRequested; reads++)
                                {
                                    foreach (var change in watcher.TryRead(150 * reader).Events)
                                    {
                                        Assert.Equal(next++, change.Kv.ModRevision);
                                    }

                                    Assert.Equal(next - 1, watcher.DeliveredThrough);
                                }

                                Interlocked.Increment(ref completed);
                            }
                            catch (KvException e) when (e.Code == KvErrorCode.Compacted)
                            {
                                Interlocked.Increment(ref interrupted);
                            }
                        }
                    },
                    CancellationToken.None,
                    TaskCreationOptions.LongRunning,
                    TaskScheduler.Default
                )
            )
            .ToArray();
        bool Enough() => Volatile.Read(ref completed) >= 20 && Volatile.Read(ref interrupted) >= 20;
        for (
            var round = 0;
            round < 20_000 && (round < Rounds || !Enough()) && !readers.Any(r => r.IsCompleted);
            round++
        )
        {
            for (var i = 0; i < 10; i++)
            {
                ahead.Put("k" + i, "v");
            }

            if (round % 3 == 0)
            {
                ahead.Run(new CompactCommand(ahead.View.Revision - (round % 30)));
            }

            state.Install(Bytes.Restore(Bytes.Snapshot(ahead.View)));
            behind = ahead.On(state);
            for (var i = 0; i < 5; i++)
            {
                behind.Put("k" + i, "v");
                ahead.Put("k" + i, "v");
            }
        }

        await stop.CancelAsync();
        await Task.WhenAll(readers);
        Assert.True(completed >= 20 && interrupted >= 20, $"{completed}  completed, {interrupted} compacted");
    }
}
