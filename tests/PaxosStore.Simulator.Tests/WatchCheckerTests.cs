using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Simulator.FullSystem;

namespace PaxosStore.Simulator.Tests;

/// <summary>Violates each watch guarantee in turn, and verifies that correct deliveries pass.</summary>
public class WatchCheckerTests
{
    private readonly ModelBench _bench = new();
    private readonly WatchRecord _watch = new(ModelBench.Prefix("a"), puts: true, deletes: true, bookmark: 1);

    public WatchCheckerTests()
    {
        _bench.Apply(ModelBench.Put("a1", "one"));
        _bench.Apply(
            new WriteCommand(
                new TxnOp(
                    [],
                    [ModelBench.PutOp("a1", "two"), ModelBench.PutOp("a2", "x"), ModelBench.PutOp("b1", "y")],
                    []
                )
            )
        );
        _bench.Apply(new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey("a2"u8.ToArray()))));
    }

    private static KvEvent First => Event("a1", "one", 2, 2, 1);

    private static KvEvent Second => Event("a1", "two", 2, 3, 2, First.Kv);

    private static KvEvent Third => Event("a2", "x", 3, 3, 1);

    private static KvEvent Fourth => new(true, new KeyValue("a2"u8.ToArray(), default, 0, 4, 0, 0), Third.Kv);

    [Fact]
    public void Complete_revisions_in_order_pass()
    {
        DeliverEvents(2, First);
        DeliverEvents(2);
        DeliverEvents(4, Second, Third, Fourth);
        _bench.Checker.Watches.CheckDelivery(_watch, Frame(4));

        Assert.Equal(4, _watch.Bookmark);
    }

    [Fact]
    public void Detects_events_below_the_bookmark() => Fails("watch bookmarkable", () =>
        {
            DeliverEvents(1);
            _watch.Bookmark = 2;
            DeliverEvents(4, First, Second, Third, Fourth);
        });

    [Fact]
    public void Detects_a_decreasing_bookmark() => Fails("watch bookmarkable", () =>
        {
            DeliverEvents(3, First, Second, Third);
            DeliverEvents(2);
        });

    [Fact]
    public void Detects_events_out_of_order() =>
        Fails("watch ordered", () => DeliverEvents(4, Second, Third, First, Fourth));

    [Fact]
    public void Detects_a_duplicate_event_in_one_batch() =>
        Fails("watch unique", () => DeliverEvents(4, First, First, Second, Third, Fourth));

    [Fact]
    public void Detects_a_duplicate_event_across_batches() => Fails("watch unique", () =>
        {
            DeliverEvents(2, First);
            DeliverEvents(4, First, Second, Third, Fourth);
        });

    [Fact]
    public void Detects_a_partial_revision() => Fails("watch atomic", () => DeliverEvents(4, First, Second, Fourth));

    [Fact]
    public void Detects_a_revision_split_across_batches() => Fails("watch atomic", () =>
        {
            DeliverEvents(2, First);
            _watch.Bookmark = 3;
            _watch.LastRevision = 3;
            _watch.DeliveredEvents.Add((3, "a1"));
            DeliverEvents(4, Third, Fourth);
        });

    [Fact]
    public void Detects_a_lost_revision() => Fails("watch reliable", () => DeliverEvents(4, Second, Third, Fourth));

    [Fact]
    public void Detects_a_revision_lost_on_resume() => Fails("watch resumable", () =>
        {
            DeliverEvents(2, First);
            _watch.Resumed = true;
            DeliverEvents(4, Fourth);
        });

    [Fact]
    public void Detects_a_missing_previous_value() =>
        Fails("watch prev_kv", () => DeliverEvents(4, First, Second with { Previous = null }, Third, Fourth));

    [Fact]
    public void Detects_a_fabricated_previous_value() =>
        Fails("watch prev_kv", () => DeliverEvents(4, First with { Previous = Third.Kv }, Second, Third, Fourth));

    [Fact]
    public void A_compacted_previous_value_is_omitted()
    {
        _bench.Apply(new CompactCommand(3));
        _watch.Bookmark = 2;

        Fails("watch prev_kv", () => DeliverEvents(4, Second, Third, Fourth));
    }

    [Fact]
    public void Detects_an_event_for_an_unwatched_key() =>
        Fails("watch filtered", () => DeliverEvents(3, First, Second, Third, Event("b1", "y", 3, 3, 1)));

    [Fact]
    public void Detects_a_delete_that_should_be_filtered()
    {
        var puts = new WatchRecord(ModelBench.Prefix("a"), puts: true, deletes: false, bookmark: 3);

        Fails("watch filtered", () => _bench.Checker.Watches.CheckDelivery(puts, Frame(4, Fourth)));
    }

    [Fact]
    public void Detects_an_event_with_the_wrong_value() =>
        Fails("watch filtered", () => DeliverEvents(2, Event("a1", "uno", 2, 2, 1)));

    [Fact]
    public void Detects_progress_beyond_the_store_revision() =>
        Fails("watch progress", () => DeliverEvents(5, First, Second, Third, Fourth));

    [Fact]
    public void Detects_progress_behind_the_events() =>
        Fails("watch progress", () => DeliverEvents(3, First, Second, Third, Fourth));

    [Fact]
    public void Detects_a_wrong_store_revision() =>
        Fails("watch progress", () =>
            _bench.Checker.Watches.CheckDelivery(_watch, new Frame([First, Second, Third, Fourth], 4, 9, 3))
        );

    [Fact]
    public void Detects_a_header_ahead_of_the_events() =>
        Fails("watch progress", () =>
            _bench.Checker.Watches.CheckDelivery(_watch, Frame(2, First) with { Revision = 4 })
        );

    [Fact]
    public void Detects_an_unjustified_compaction_error() =>
        Fails("watch reliable", () => _bench.Checker.Watches.Compacted(_watch, 3, slot: 3));

    private void DeliverEvents(long through, params KvEvent[] events) =>
        _bench.Checker.Watches.CheckDelivery(_watch, Frame(through, events));

    private Frame Frame(long through, params KvEvent[] events) =>
        new(events, through, Math.Min(through, 4), _bench.Checker.Model.Last.Slot);

    private static void Fails(string invariant, Action act) =>
        Assert.Equal(invariant, Assert.Throws<ViolationException>(act).Invariant);

    private static KvEvent Event(
        string key,
        string value,
        long create,
        long mod,
        long version,
        KeyValue? previous = null
    ) => new(false, new KeyValue(ReplyText.Bytes(key), ReplyText.Bytes(value), create, mod, version, 0), previous);
}
