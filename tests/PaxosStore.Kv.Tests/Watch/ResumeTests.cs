using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

/// <summary>A watcher that starts far back in a history of mostly other keys.</summary>
public class ResumeTests
{
    private readonly StateMachineHarness _machine = new();

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(10, 20_000, 500)]
    [InlineData(200, 20_000, 2_500)]
    [InlineData(10_000, 10_000, 60_000)]
    public void The_visits_follow_the_events_of_the_range(int own, int foreign, int maxVisits)
    {
        var keys = Enumerable.Range(0, own + foreign).Select(i => i < own ? $"a{i}" : $"b{i}").ToArray();
        new Random(1).Shuffle(keys);
        _machine.RunAll([.. keys.Select(key => new WriteCommand(new PutOp(Bytes.Of(key), default)))]);
        using var watcher = _machine.State.Watches.Open(new WatchSpec(Bytes.Range("a", "b"), StartRevision: 1));
        var budget = new VisitCounter();

        var batch = watcher.TryRead(int.MaxValue, budget);

        Assert.Equal(keys.Where(key => key[0] == 'a'), batch.Events.Select(e => Bytes.Text(e.Kv.Key)));
        Assert.InRange(budget.Visits, own, maxVisits);
    }

    /// <summary>Transactions write out of key order, and compaction removes tombstones from the tree.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(200)]
    [InlineData(int.MaxValue)]
    public void A_range_gets_exactly_its_part_of_all_events(int maxBytes)
    {
        var random = new Random(maxBytes);
        var keys = Enumerable.Range(0, 400).Select(i => $"{i:000}").ToArray();
        _machine.RunAll([.. Enumerable.Range(0, 3_000).Select(_ => DrawTransaction(random, keys))]);
        var compacted = _machine.View.Revision / 3;
        _machine.Run(new CompactCommand(compacted));
        while (_machine.State.TrimHistory()) { }

        var all = ReadAll(Bytes.AllKeys, compacted, int.MaxValue);
        var atCompaction = all.TakeWhile(e => e.Kv.ModRevision == compacted).Select(e => Bytes.Text(e.Kv.Key));
        foreach (var start in random.GetItems(keys, 40).Concat(atCompaction))
        {
            var end = $"{int.Parse(start, provider: null) + random.Next(1, 12):000}";
            var range = random.Next(3) == 0 ? KeyRange.SingleKey(Bytes.Of(start)) : Bytes.Range(start, end);
            foreach (var from in new[] { compacted, random.NextInt64(compacted, _machine.View.Revision) })
            {
                var expected = all.Where(e => e.Kv.ModRevision >= from && range.Contains(e.Kv.Key.Span));
                Assert.Equal(Bytes.Hex([.. expected]), Bytes.Hex(ReadAll(range, from, maxBytes)));
            }
        }
    }

    private static WriteCommand DrawTransaction(Random random, string[] keys)
    {
        var first = random.Next(keys.Length - 3);
        var chosen = keys[first..(first + random.Next(1, 4))];
        random.Shuffle(chosen);
        var ops = chosen.Select<string, KvOp>(key =>
            random.Next(3) == 0
                ? new DeleteRangeOp(KeyRange.SingleKey(Bytes.Of(key)))
                : new PutOp(Bytes.Of(key), Bytes.Of($"{random.Next()}"))
        );
        return new WriteCommand(new TxnOp([], [.. ops], []));
    }

    private List<KvEvent> ReadAll(KeyRange range, long from, int maxBytes)
    {
        using var watcher = _machine.State.Watches.Open(new WatchSpec(range, from));
        var events = new List<KvEvent>();
        WatchBatch batch;
        do
        {
            batch = watcher.TryRead(maxBytes);
            events.AddRange(batch.Events);
        } while (!batch.CaughtUp);

        return events;
    }

    private sealed class VisitCounter : IReadBudget
    {
        public long Visits { get; private set; }

        // A delivered event also allocates.
        public void Charge(long allocatedBytes, long scannedBytes) =>
            Visits += allocatedBytes == 0 ? scannedBytes / IReadBudget.VisitBytes : 0;
    }
}
