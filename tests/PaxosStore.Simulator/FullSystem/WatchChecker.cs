using PaxosStore.Kv.Primitives;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>One delivery of a watch.</summary>
/// <param name="Events">The events.</param>
/// <param name="Through">The revision up to which the watch claims to have delivered all events.</param>
/// <param name="Revision">The revision in the header, after which a client may resume.</param>
/// <param name="Slot">The last slot that the serving node had applied.</param>
internal sealed record Frame(IReadOnlyList<KvEvent> Events, long Through, long Revision, long Slot);

/// <summary>Tracks what a watch has delivered.</summary>
internal sealed class WatchRecord(KeyRange range, bool puts, bool deletes, long bookmark)
{
    public KeyRange Range => range;

    /// <summary>Gets or sets the revision up to which the watch claims to have delivered all events.</summary>
    public long Bookmark { get; set; } = bookmark;

    /// <summary>Gets or sets whether the watch has just been resumed, possibly at another node.</summary>
    public bool Resumed { get; set; }

    /// <summary>Gets the delivered events.</summary>
    public HashSet<(long Revision, string Key)> DeliveredEvents { get; } = [];

    public long LastRevision { get; set; }

    public bool Wants(ModelKeyValue version) =>
        ModelKeys.Within(range, version.Key) && (version.Deleted ? deletes : puts);
}

/// <summary>
/// Checks the nine watch guarantees against the model's events. The names come from etcd's tests: bookmarkable,
/// ordered, unique, atomic, reliable, resumable, prev_kv, filtered, progress.
/// </summary>
internal sealed class WatchChecker(Model model)
{
    /// <summary>Checks a delivery, with or without events.</summary>
    public void CheckDelivery(WatchRecord watch, Frame frame)
    {
        var state = model[frame.Slot];
        HistoryChecker.Check(
            frame.Revision == Math.Min(frame.Through, state.Revision),
            "watch progress",
            $"has the header {frame.Revision} after all up to {frame.Through}, with the store at {state.Revision}"
        );
        HistoryChecker.Check(
            frame.Through >= watch.Bookmark,
            "watch bookmarkable",
            $"went back from {watch.Bookmark} to {frame.Through}"
        );
        HistoryChecker.Check(
            frame.Through <= Math.Max(watch.Bookmark, state.Revision),
            "watch progress",
            $"tells of all up to {frame.Through} at {state.Revision}"
        );
        var last = 0L;
        foreach (var e in frame.Events)
        {
            CheckPlace(watch, e, frame, last);
            last = e.Kv.ModRevision;
        }

        CheckWhole(watch, frame, state);
        foreach (var e in frame.Events)
        {
            watch.DeliveredEvents.Add((e.Kv.ModRevision, ReplyText.Text(e.Kv.Key)));
        }

        if (last > 0)
        {
            watch.LastRevision = last;
        }

        watch.Bookmark = frame.Through;
        watch.Resumed = false;
    }

    /// <summary>Checks that a compaction error for a watch is justified.</summary>
    public void Compacted(WatchRecord watch, long compactRevision, long slot)
    {
        var state = model[slot];
        HistoryChecker.Check(
            watch.Bookmark + 1 < state.Compacted && compactRevision <= state.Compacted,
            "watch reliable",
            $"{watch.Bookmark + 1} is said to be compacted at {compactRevision}, it is at {state.Compacted}"
        );
    }

    /// <summary>Returns the events that a watch must deliver after one revision and up to another.</summary>
    public IEnumerable<ModelEvent> Due(WatchRecord watch, long after, long through)
    {
        var events = model.Keys.Events;
        var low = 0;
        var high = events.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (events[middle].After.ModRevision <= after)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        for (; low < events.Count && events[low].After.ModRevision <= through; low++)
        {
            if (watch.Wants(events[low].After))
            {
                yield return events[low];
            }
        }
    }

    private static void CheckPlace(WatchRecord watch, KvEvent e, Frame frame, long last)
    {
        var revision = e.Kv.ModRevision;
        var key = ReplyText.Text(e.Kv.Key);
        HistoryChecker.Check(ModelKeys.Within(watch.Range, key), "watch filtered", $"{key}@{revision} is not watched");
        if (revision <= watch.Bookmark)
        {
            HistoryChecker.Check(
                !watch.DeliveredEvents.Contains((revision, key)),
                "watch unique",
                $"{key}@{revision} again"
            );
            HistoryChecker.Check(
                revision != watch.LastRevision,
                "watch atomic",
                $"more of {revision} after it was told to be whole"
            );
            HistoryChecker.Check(
                false,
                "watch bookmarkable",
                $"{key}@{revision} after all up to {watch.Bookmark} was told to have been brought"
            );
        }

        HistoryChecker.Check(revision >= last, "watch ordered", $"{key}@{revision} after {last}");
        HistoryChecker.Check(revision <= frame.Through, "watch progress", $"{key}@{revision} beyond {frame.Through}");
    }

    private void CheckWhole(WatchRecord watch, Frame frame, ModelSlot state)
    {
        var due = Due(watch, watch.Bookmark, frame.Through).ToList();
        for (var i = 0; i < Math.Max(due.Count, frame.Events.Count); i++)
        {
            var wanted = i < due.Count ? due[i] : null;
            var got = i < frame.Events.Count ? frame.Events[i] : null;
            if (wanted is null || (got is not null && !IsSame(wanted.After, got)))
            {
                CheckStray(watch, frame, due, got!, i);
            }

            if (got is null || !IsSame(wanted!.After, got))
            {
                ReportMissingEvent(watch, frame, wanted!);
            }

            CheckPrevious(wanted!, got!, state);
        }
    }

    /// <summary>Checks whether an unexpected event is a duplicate or does not belong to the watch.</summary>
    private static void CheckStray(WatchRecord watch, Frame frame, List<ModelEvent> due, KvEvent got, int index)
    {
        var revision = got.Kv.ModRevision;
        var key = ReplyText.Text(got.Kv.Key);
        HistoryChecker.Check(
            !frame
                .Events.Take(index)
                .Any(e =>
                    e.Kv.ModRevision == revision
                    && e.Kv.Key.Span.SequenceEqual(got.Kv.Key.Span)
                    && due.Count(d => d.After.ModRevision == revision && d.After.Key == key) < 2
                ),
            "watch unique",
            $"{key}@{revision} again"
        );
        HistoryChecker.Check(
            due.Exists(d => IsSame(d.After, got)),
            "watch filtered",
            $"{key}@{revision} {(got.IsDelete ? "gone" : ReplyText.Of(got.Kv))} is nothing that happened and "
                + $"is watched by {watch.Range}"
        );
    }

    private static void ReportMissingEvent(WatchRecord watch, Frame frame, ModelEvent wanted)
    {
        var torn = frame.Events.Any(e => e.Kv.ModRevision == wanted.After.ModRevision);
        var gapInvariant = watch.Resumed ? "watch resumable" : "watch reliable";
        var invariant = torn ? "watch atomic" : gapInvariant;
        throw new ViolationException(
            invariant,
            $"{wanted.After} is missing after {watch.Bookmark} and up to {frame.Through}"
        );
    }

    private static bool IsSame(ModelKeyValue wanted, KvEvent got) =>
        wanted.Deleted == got.IsDelete
        && (
            wanted.Deleted
                ? wanted.Key == ReplyText.Text(got.Kv.Key) && wanted.ModRevision == got.Kv.ModRevision
                : wanted.ToString() == ReplyText.Of(got.Kv)
        );

    /// <summary>Checks the previous value, which an event must carry until it is compacted.</summary>
    private static void CheckPrevious(ModelEvent wanted, KvEvent got, ModelSlot state)
    {
        var before = wanted.After.ModRevision - 1 >= state.Compacted ? wanted.Before : null;
        HistoryChecker.Check(
            before?.ToString() == (got.Previous is { } previous ? ReplyText.Of(previous) : null),
            "watch prev_kv",
            $"{wanted.After} was {before?.ToString() ?? "nothing"} before, not "
                + $"{(got.Previous is { } said ? ReplyText.Of(said) : "nothing")}"
        );
    }
}
