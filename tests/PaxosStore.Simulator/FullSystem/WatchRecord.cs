using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Gives the model's events and the deliveries of one watch to a <see cref="WatchChecker"/>. The value of an event is
/// the text of the whole version, so that its lease is compared too.
/// </summary>
internal sealed class WatchRecord
{
    private readonly Model _model;
    private readonly WatchChecker _checker;
    private int _expected;

    public WatchRecord(Model model, WatchSpec spec, long bookmark)
    {
        _model = model;
        _checker = new WatchChecker(
            change =>
                ModelKeys.Within(spec.Range, change.Key) && (change.IsDelete ? spec.IncludeDeletes : spec.IncludePuts),
            wantsPrevious: true,
            (guarantee, what) => throw new ViolationException($"watch {guarantee}", what)
        );
        Bookmark = bookmark;
        _checker.Begin(bookmark + 1);
    }

    /// <summary>Gets the revision up to which the watch claims to have delivered all events.</summary>
    public long Bookmark { get; private set; }

    /// <summary>Checks a delivery, with or without events.</summary>
    /// <param name="batch">The delivery.</param>
    /// <param name="through">The revision up to which the watch claims to have delivered all events.</param>
    /// <param name="slot">The last slot that the serving node had applied.</param>
    public void CheckDelivery(WatchBatch batch, long through, long slot)
    {
        var state = CatchUp(slot);
        HistoryChecker.Check(
            batch.Revision == Math.Min(through, state.Revision),
            "watch progress",
            $"has the header {batch.Revision} after all up to {through}, with the store at {state.Revision}"
        );
        if (batch.Events.Count > 0)
        {
            var reply = new WatchReply(0, WatchReplyKind.Events, batch.Revision, [.. batch.Events.Select(Convert)]);
            _checker.CheckEvents(reply, state.Compacted);
        }

        // A watch may resume at a node that is behind its bookmark.
        _checker.CheckProgress(through, Math.Max(Bookmark, state.Revision));
        Bookmark = through;
    }

    /// <summary>Checks that a compaction error is justified. The watch goes on at the compacted revision.</summary>
    public void CheckCompaction(long revision, long slot)
    {
        var state = CatchUp(slot);
        _checker.CheckCompaction(revision, isPossible: Bookmark + 1 < state.Compacted && revision <= state.Compacted);
        _checker.Begin(revision);
        Bookmark = revision - 1;
    }

    private ModelSlot CatchUp(long slot)
    {
        for (; _expected < _model.Keys.Events.Count; _expected++)
        {
            var (after, before) = _model.Keys.Events[_expected];
            var value = after.Deleted ? null : after.ToString();
            _checker.Expect(new SeenEvent(after.ModRevision, after.Key, value, before?.ToString(), 0, 0));
        }

        return _model[slot];
    }

    private static SeenEvent Convert(KvEvent e) =>
        new(
            e.Kv.ModRevision,
            ReplyText.Text(e.Kv.Key),
            e.IsDelete ? null : ReplyText.Of(e.Kv),
            e.Previous is { } previous ? ReplyText.Of(previous) : null,
            0,
            0
        );
}
