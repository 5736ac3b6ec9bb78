using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

public class CompactionTests
{
    [Fact]
    public void A_new_store_compacts_once_at_zero_and_rejects_future_revisions()
    {
        var machine = new StateMachineHarness();
        Assert.Equal((1L, -1L), (machine.View.Revision, machine.View.CompactRevision));
        Assert.IsType<DoneResult>(machine.Run(new CompactCommand(0)));
        Assert.Equal(KvErrorCode.Compacted, ((RefusedResult)machine.Run(new CompactCommand(0))).Code);
        Assert.Equal(KvErrorCode.FutureRevision, ((RefusedResult)machine.Run(new CompactCommand(2))).Code);
        Assert.Equal(1, machine.View.Revision);
    }

    [Fact]
    public void Reads_succeed_at_the_compact_revision_and_fail_below_it()
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 5; i++)
        {
            machine.Put("k", $"v{i}");
        }

        machine.Run(new CompactCommand(4));
        for (var i = 0; i < 3; i++)
        {
            Assert.Equal("v2", Bytes.Text(machine.Get("k", 4).Kvs[0].Value));
            var error = Assert.Throws<KvException>(() => machine.Get("k", 3));
            Assert.Equal((KvErrorCode.Compacted, 4L), (error.Code, error.CompactRevision));
            machine.Tick(0);
        }
    }

    /// <summary>
    /// Compaction at the deletion of the newest key must neither lower the revision nor lose the event for a watcher
    /// that starts there.
    /// </summary>
    [Theory]
    [InlineData(-1)]
    [InlineData(0)]
    [InlineData(1)]
    public void Compacting_at_a_delete_preserves_the_revision_and_the_event(int offset)
    {
        var machine = new StateMachineHarness();
        machine.Put("k", "v");
        var deleted = machine.Delete("k").Revision;
        machine.Put("other", "v");
        machine.Run(new CompactCommand(deleted));
        for (var i = 0; i < 3; i++)
        {
            machine.Tick(0);
        }

        Assert.Equal(4, machine.View.Revision);

        using var watcher = machine.State.Watches.Open(new WatchSpec(Bytes.AllKeys, deleted + offset));
        if (offset < 0)
        {
            Assert.Equal(deleted, Assert.Throws<KvException>(() => watcher.TryRead(1000)).CompactRevision);
            return;
        }

        var events = watcher.TryRead(1000).Events;
        Assert.Equal(2 - offset, events.Count);
        if (offset == 0)
        {
            Assert.True(events[0] is { IsDelete: true, Previous: null });
        }

        Assert.Null(KeyTree.Find(machine.View.Root, Bytes.InternalKey("k")));
    }

    [Fact]
    public void Trimming_incrementally_frees_versions_tombstones_and_events()
    {
        var machine = new StateMachineHarness();
        var gone = new List<WeakReference>();
        Fill(machine, gone);
        var before = machine.View.ComputeDigest();
        machine.Run(new CompactCommand(machine.View.Revision));
        Assert.NotNull(KeyTree.Find(machine.View.Root, Bytes.InternalKey("dead4999")));
        for (var i = 0; i < 40; i++)
        {
            machine.Tick(0);
        }

        Assert.NotEqual(before, machine.View.ComputeDigest());
        Assert.Null(KeyTree.Find(machine.View.Root, Bytes.InternalKey("dead4999")));
        Assert.Equal(1, machine.All().Count);
        TreeChecks.AssertValid(machine.View.Root);
        GC.Collect();
        Assert.All(gone, weak => Assert.False(weak.IsAlive));
    }

    /// <summary>A separate method, so that no local variable keeps the versions alive.</summary>
    private static void Fill(StateMachineHarness machine, List<WeakReference> gone)
    {
        for (var i = 0; i < 5000; i++)
        {
            machine.Put("hot", "v" + i);
            gone.Add(new WeakReference(KeyTree.Find(machine.View.Root, Bytes.InternalKey("hot"))));
            machine.Put("dead" + i, "");
            machine.Delete("dead" + i);
        }

        machine.Put("hot", "last");
    }

    [Fact]
    public void The_digest_does_not_depend_on_trimming_progress()
    {
        // Compare the state right after the compaction with the state after trimming has finished.
        var machine = new StateMachineHarness();
        for (var i = 0; i < 3000; i++)
        {
            machine.Put("k" + (i % 10), "v" + i);
            if (i % 7 == 0)
            {
                machine.Delete("k" + (i % 10));
            }
        }

        machine.Run(new CompactCommand(machine.View.Revision - 5));
        var untrimmed = StateOf(machine.View);
        for (var i = 0; i < 20; i++)
        {
            machine.Tick(0);
        }

        Assert.Equal(untrimmed, StateOf(machine.View));
    }

    /// <summary>
    /// Encodes the keys of a view as the digest does. Omits the counters, which change with every slot.
    /// </summary>
    private static string StateOf(KvView view)
    {
        var writer = new ByteWriter(1024);
        foreach (var head in KeyTree.Heads(view.Root))
        {
            StateDigest.AppendKey(head, view.CompactRevision, writer, flush: () => { });
        }

        return Convert.ToHexString(writer.Written);
    }

    /// <summary>
    /// Readers of old views run while the state machine compacts and trims. They get the correct answer or Compacted,
    /// and nothing else.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task Old_views_never_return_wrong_results_during_trimming()
    {
        var machine = new StateMachineHarness();
        const int Keys = 20;
        for (var i = 0; i < Keys; i++)
        {
            machine.Put($"k{i:D2}", "0");
        }

        using var stop = new CancellationTokenSource();
        var answers = 0L;
        var refusals = 0L;
        var readers = Enumerable
            .Range(0, 2)
            .Select(reader =>
                Task.Factory.StartNew(
                    () =>
                    {
                        var seed = reader;
                        while (!stop.IsCancellationRequested)
                        {
                            var view = machine.State.View;
                            seed = (seed * 1103515245) + 12345;
                            var back = (seed >> 8) & 255;
                            var revision = Math.Max(view.Revision - back, 1 + Keys);
                            try
                            {
                                var result = view.Range(new RangeOp(Bytes.AllKeys) { Revision = revision });

                                // After the first revisions, each revision overwrites one key in turn, so the sum of
                                // the mod revisions is known.
                                var expected = Enumerable.Range(0, Keys).Sum(i => revision - i);
                                Assert.Equal(Keys, result.Count);
                                Assert.Equal(expected, result.Kvs.Sum(kv => kv.ModRevision));
                                Interlocked.Increment(ref answers);
                            }
                            catch (KvException e) when (e.Code == KvErrorCode.Compacted)
                            {
                                Interlocked.Increment(ref refusals);
                            }
                        }
                    },
                    CancellationToken.None,
                    TaskCreationOptions.LongRunning,
                    TaskScheduler.Default
                )
            )
            .ToArray();

        for (
            var i = 0;
            i < 1_000_000 && (i < 30_000 || Volatile.Read(ref answers) < 1_000 || Volatile.Read(ref refusals) < 100);
            i++
        )
        {
            machine.Put($"k{i % Keys:D2}", "v");
            if (i % 50 == 0 && machine.View.Revision > 300)
            {
                machine.Run(new CompactCommand(machine.View.Revision - (i % 100)));
            }
        }

        await stop.CancelAsync();
        await Task.WhenAll(readers);
        Assert.True(answers >= 1_000 && refusals >= 100, $"{answers} answers, {refusals} refusals");
    }

    /// <summary>
    /// A watcher reads while the history around its start revision is trimmed. It must receive every revision or fail
    /// with Compacted.
    /// </summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task Watchers_get_every_event_or_Compacted_during_trimming()
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 2_000; i++)
        {
            machine.Put("k", "v");
        }

        using var stop = new CancellationTokenSource();
        var completed = 0L;
        var interrupted = 0L;
        var reader = Task.Factory.StartNew(
            () =>
            {
                while (!stop.IsCancellationRequested)
                {
                    var start = Math.Max(2, machine.State.View.CompactRevision);
                    using var watcher = machine.State.Watches.Open(new WatchSpec(Bytes.AllKeys, start));
                    try
                    {
                        var batch = watcher.TryRead(int.MaxValue);
                        for (var i = 0; i < batch.Events.Count; i++)
                        {
                            Assert.Equal(start + i, batch.Events[i].Kv.ModRevision);
                        }

                        Assert.Equal(batch.Revision, start + batch.Events.Count - 1);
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
        );

        for (
            var i = 0;
            i < 3_000_000 && (i < 20_000 || Volatile.Read(ref completed) < 100 || Volatile.Read(ref interrupted) < 100);
            i++
        )
        {
            machine.Put("k", "v");
            if (i % 20 == 0)
            {
                machine.Run(new CompactCommand(machine.View.Revision - 1_000));
            }
        }

        await stop.CancelAsync();
        await reader;
        Assert.True(completed >= 100 && interrupted >= 100, $"{completed}  completed, {interrupted} compacted");
    }
}
