using CsCheck;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

public class PinTests
{
    /// <summary>A slow snapshot of a busy machine equals the snapshot of an idle machine in the same state.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_snapshot_of_a_pinned_view_is_complete_despite_concurrent_compactions()
    {
        var busy = new StateMachineHarness();
        var idle = new StateMachineHarness();
        for (var i = 0; i < 3_000; i++)
        {
            foreach (var machine in new[] { busy, idle })
            {
                machine.Put("k" + (i % 50), "v" + i);
                if (i % 11 == 0)
                {
                    machine.Delete("k" + (i % 50));
                }

                if (i % 1_000 == 999)
                {
                    machine.Run(new CompactCommand(machine.View.Revision - 500));
                }
            }
        }

        var expected = Bytes.Snapshot(idle.View);
        for (var round = 0; round < 5; round++)
        {
            var pin = busy.State.PinView();
            expected = round == 0 ? expected : Bytes.Snapshot(pin.View);
            using var halfway = new SemaphoreSlim(0);
            using var done = new SemaphoreSlim(0);
            var writer = Task.Run(async () =>
            {
                var bytes = new List<byte>();
                foreach (var chunk in KvSnapshot.Write(pin.View, 512))
                {
                    bytes.AddRange(chunk.Span);
                    if (bytes.Count != expected.Length / 1024 * 512)
                    {
                        continue;
                    }

                    halfway.Release();
                    await done.WaitAsync();
                }

                return bytes.ToArray();
            });
            Assert.True(await halfway.WaitAsync(TimeSpan.FromSeconds(30)));
            for (var i = 0; i < 3_000; i++)
            {
                busy.Put("k" + (i % 50), "w" + i);
                if (i == 2_000)
                {
                    done.Release();
                }

                if (i % 100 == 0)
                {
                    busy.Run(new CompactCommand(busy.View.Revision));
                }
            }

            Assert.Equal(expected, await writer);
            pin.Dispose();
            pin.Dispose();
        }

        // No pin is left: the machine frees the backlog in slices.
        busy.Run(new CompactCommand(busy.View.Revision));
        for (var i = 0; i < 100; i++)
        {
            busy.Tick(0);
        }

        Assert.Equal(busy.View.DataBytes, busy.View.Held.Bytes);
    }

    [Fact]
    public void A_pin_keeps_only_the_state_that_it_has_pinned_however_much_is_written_later()
    {
        var machine = new StateMachineHarness();
        var value = new string('v', 10_000);
        machine.Put("k", value);
        machine.Put("k", value);
        using var pin = machine.State.PinView(isOptional: false);
        var expected = Bytes.Snapshot(pin.View);

        for (var i = 0; i < 100; i++)
        {
            machine.Put("k", value);
            machine.Run(new CompactCommand(machine.View.Revision));
        }

        Assert.InRange(machine.View.Held.Bytes, 0, 4 * value.Length);
        Assert.Equal(expected, Bytes.Snapshot(pin.View));
    }

    /// <summary>The learner takes the pin of each snapshot, and applies no write meanwhile.</summary>
    [Fact]
    public void A_pin_copies_no_events_and_keeps_them_all_through_a_compaction()
    {
        const int Events = 20_000;
        var machine = new StateMachineHarness();
        machine.RunAll([.. Enumerable.Range(0, Events).Select(i => new WriteCommand(Put(i)))]);
        machine.State.PinView().Dispose();

        var before = GC.GetAllocatedBytesForCurrentThread();
        using var pin = machine.State.PinView(isOptional: false);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, Events);

        var expected = Bytes.Snapshot(pin.View);
        machine.Run(new CompactCommand(machine.View.Revision));
        while (machine.State.TrimHistory())
        {
            Assert.Equal(Events + 1, machine.View.Revision);
        }

        Assert.Null(machine.View.History[machine.View.History.Seek(machine.View.CompactRevision) - 1]);
        Assert.Equal(expected, Bytes.Snapshot(pin.View));

        static PutOp Put(int i) => new(Bytes.Of($"k{i % 50}"), Bytes.Of($"v{i}"));
    }

    /// <summary>An idle store frees compacted memory without a new batch, and its state does not change.</summary>
    [Fact]
    public void Compacted_history_is_freed_between_batches()
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 3_000; i++)
        {
            machine.Put("k" + (i % 50), "v" + i);
        }

        machine.Delete("k7");
        machine.Run(new CompactCommand(machine.View.Revision));
        Assert.True(machine.View.Held.Bytes > machine.View.DataBytes);
        var digest = machine.View.ComputeDigest();
        var slot = machine.View.AppliedSlot;
        var pin = machine.State.PinView();

        while (machine.State.TrimHistory())
        {
            Assert.Equal(slot, machine.View.AppliedSlot);
        }

        Assert.Equal(machine.View.DataBytes, machine.View.Held.Bytes);
        Assert.Equal(digest, machine.View.ComputeDigest());
        pin.Dispose();
        machine.Put("after", "1");
        Assert.Equal(slot + 1, machine.View.AppliedSlot);
    }

    [Fact]
    public void A_view_reports_whether_it_retains_compacted_history()
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 100; i++)
        {
            machine.Put("k", "v" + i);
        }

        Assert.False(machine.View.HoldsCompacted);

        var pin = machine.State.PinView();
        machine.Run(new CompactCommand(machine.View.Revision));
        Assert.True(machine.State.TrimHistory());
        Assert.False(machine.State.TrimHistory());
        Assert.True(machine.View.HoldsCompacted);
        pin.Dispose();
        while (machine.State.TrimHistory())
        {
            Assert.True(machine.View.Held.Bytes > 0);
        }

        Assert.False(machine.View.HoldsCompacted);
    }

    /// <summary>
    /// Without a pin, compaction can remove versions that the snapshot needs. The writer must then fail.
    /// </summary>
    [Fact]
    public void A_snapshot_of_an_unpinned_view_fails_if_its_history_is_trimmed()
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 2_000; i++)
        {
            machine.Put("k" + (i % 50), "v" + i);
        }

        using var chunks = KvSnapshot.Write(machine.View, 512).GetEnumerator();
        Assert.True(chunks.MoveNext());
        machine.Run(new CompactCommand(machine.View.Revision));
        for (var i = 0; i < 5; i++)
        {
            machine.Tick(0);
        }

        var error = Assert.Throws<KvException>(() =>
        {
            while (chunks.MoveNext()) { }
        });
        Assert.Equal((KvErrorCode.Compacted, 2_001L), (error.Code, error.CompactRevision));
    }

    /// <summary>
    /// Applies the same log with random pins and without pins. All results and digests must be equal.
    /// </summary>
    [Fact]
    public void Pins_do_not_affect_results() =>
        Gen.Select(Gens.AnyBatch.Array[0, 30], Gen.Int[0, 3].Array[30])
            .Sample(
                (batches, pinActions) =>
                {
                    var pinned = new StateMachineHarness();
                    var unpinned = new StateMachineHarness();
                    var pins = new Queue<KvPin>();
                    for (var i = 0; i < batches.Length; i++)
                    {
                        if (pinActions[i] == 0)
                        {
                            pins.Enqueue(pinned.State.PinView());
                        }

                        if (pinActions[i] == 1 && pins.TryDequeue(out var pin))
                        {
                            pin.Dispose();
                        }

                        foreach (var machine in new[] { pinned, unpinned })
                        {
                            machine.Time += TimeSpan.FromSeconds(batches[i].Seconds);
                        }

                        Assert.Equal(
                            unpinned.RunAll(batches[i].Commands).Select(a => Bytes.Hex(a.Result)),
                            pinned.RunAll(batches[i].Commands).Select(a => Bytes.Hex(a.Result))
                        );
                        Assert.Equal(Bytes.Digest(unpinned.View), Bytes.Digest(pinned.View));
                        Assert.Equal(unpinned.View.Checksum, pinned.View.Checksum);
                        foreach (var held in pins)
                        {
                            Assert.NotEmpty(Bytes.Snapshot(held.View));
                        }
                    }

                    Assert.Equal(Bytes.Snapshot(unpinned.View), Bytes.Snapshot(pinned.View));
                },
                iter: Profile.Cases(1_000),
                threads: 2
            );

    /// <summary>Pins taken at any moment while the state machine compacts and trims keep a complete state.</summary>
    [Fact]
    public async Task Pins_taken_during_compaction_stay_valid()
    {
        var machine = new StateMachineHarness();
        for (var i = 0; i < 200; i++)
        {
            machine.Put("k" + (i % 20), "v");
        }

        using var stop = new CancellationTokenSource();
        var held = 0;
        var pinning = Task.Run(() =>
        {
            while (!stop.IsCancellationRequested)
            {
                using var pin = machine.State.PinView();
                var first = pin.View.HashKv(0);
                foreach (var _ in KvSnapshot.Write(pin.View, 64))
                {
                    Assert.True(machine.View.Revision >= pin.View.Revision);
                }

                Assert.Equal(first, pin.View.HashKv(0));
                Interlocked.Increment(ref held);
            }
        });
        for (var i = 0; i < 1_000_000 && Volatile.Read(ref held) < 300 && !pinning.IsCompleted; i++)
        {
            machine.Put("k" + (i % 20), "v" + i);
            if (i % 3 == 0)
            {
                machine.Run(new CompactCommand(machine.View.Revision - (i % 2)));
            }
        }

        await stop.CancelAsync();
        await pinning;
        Assert.True(held >= 300, $"only {held} pins");
    }
}
