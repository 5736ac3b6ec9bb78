using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

/// <summary>
/// Checks the watchers' replies against a replay of the log. A violation begins with etcd's name for the guarantee:
/// <list type="bullet">
/// <item><c>ordered</c>: revisions never decrease within a stream;</item>
/// <item><c>unique</c>: no event arrives twice;</item>
/// <item><c>atomic</c>: the events of one revision come in one reply, unless the watcher asked for fragments;</item>
/// <item><c>reliable</c>: no event is missing, neither between two others nor at the end of the run;</item>
/// <item> <c>resumable</c>: a stream begins with the first event at or after its start revision, unless it says that
/// history was compacted; </item>
/// <item> <c>bookmarkable</c>: a progress notification arrives after all events up to its revision and before all
/// others, and no header of a complete reply is ahead of an event that is still to come; </item>
/// <item><c>prev_kv</c>: the previous value is the one in the log, if the watcher asked for it;</item>
/// <item><c>filter</c>: the watcher gets only the keys and kinds of events that it asked for;</item>
/// <item> <c>progress</c>: the revisions of notifications never decrease, never run ahead of the store and never
/// precede the start of the watch (they may lag behind events); </item>
/// <item> <c>version</c>: version and creation revision are those of the log; <c>false</c>: the event never happened.
/// </item>
/// </list>
/// </summary>
public sealed class WatchChecker
{
    private readonly Subscription _subscription;
    private readonly Replay _replay;
    private readonly IReadOnlyList<Compaction> _compactions;
    private readonly SeenEvent[] _expectedEvents;
    private readonly Dictionary<(long Revision, string Key), int> _position = [];
    private readonly HashSet<int> _missing = [];
    private readonly List<string> _violations = [];
    private WatchStream _stream = new("", 0, 0);
    private int _next;
    private long _start;
    private long _lastRevision;
    private long _lastProgress;

    private WatchChecker(Subscription subscription, Replay replay, IReadOnlyList<Compaction> compactions)
    {
        _compactions = compactions;
        _subscription = subscription;
        _replay = replay;
        _expectedEvents = [.. replay.Events.Where(e => subscription.Wants(e.Change))];
        for (var i = 0; i < _expectedEvents.Length; i++)
        {
            _position[(_expectedEvents[i].Revision, _expectedEvents[i].Key)] = i;
        }
    }

    /// <summary>Checks the replies to each subscription.</summary>
    public static Verdict Check(IEnumerable<Subscription> subscriptions, LogDump log)
    {
        var replay = new Replay(log);
        return new Verdict([.. subscriptions.SelectMany(s => new WatchChecker(s, replay, log.Compactions).Run())]);
    }

    /// <summary>Checks a watcher of all keys from the first revision on, by the changes that it saw.</summary>
    public static Verdict Check(IReadOnlyList<KeyChange> seen, LogDump log)
    {
        var replay = new Replay(log);
        var known = replay.Events.ToLookup(e => e.Change);
        var stream = new WatchStream("", log.FirstRevision, 0);
        foreach (
            var revision in seen.Select(c =>
                known[c].FirstOrDefault(new SeenEvent(c.Revision, c.Key, c.Value, null, 0, 0)) with
                {
                    Previous = null,
                }
            )
        )
        {
            stream.Replies.Add(
                new WatchReply(0, WatchReplyKind.Events, log.LastRevision, [revision], IsFragment: true)
            );
        }

        return Check([new Subscription(0, "") { Streams = [stream], ToTheEnd = true }], log);
    }

    private List<string> Run()
    {
        var first = true;
        foreach (var stream in _subscription.Streams)
        {
            _stream = stream;
            Begin(first);
            first = false;
            WatchReply? last = null;
            foreach (var reply in stream.Replies)
            {
                Verify(reply, last);
                if (reply.Kind == WatchReplyKind.Events)
                {
                    last = reply;
                }
            }
        }

        if (_subscription.ToTheEnd && _next < _expectedEvents.Length)
        {
            AddViolation(
                "reliable",
                $"{_expectedEvents.Length - _next} events were never received, the first is "
                    + $"{_expectedEvents[_next].Change}"
            );
        }

        return _violations;
    }

    /// <summary>
    /// Begins a stream. If the previous stream ended within a revision, the new stream repeats the whole revision.
    /// </summary>
    private void Begin(bool first)
    {
        _lastRevision = _lastProgress = 0;
        var created = _stream.Replies.FirstOrDefault(r => r.Kind == WatchReplyKind.Created);
        if (_stream.Start == 0 && created is null)
        {
            return;
        }

        _start = _stream.Start == 0 ? created!.Revision + 1 : _stream.Start;
        var position = Array.FindIndex(_expectedEvents, e => e.Revision >= _start) is var found and >= 0
            ? found
            : _expectedEvents.Length;
        if (!first && position > _next)
        {
            AddViolation("resumable", $"the harness left out {_expectedEvents[_next].Change} itself");
        }

        _next = position;
    }

    private void Verify(WatchReply reply, WatchReply? last)
    {
        switch (reply.Kind)
        {
            case WatchReplyKind.Events:
                if (last is { IsFragment: false } && reply.Events[0].Revision == last.Events[^1].Revision)
                {
                    AddViolation("atomic", $"revision {reply.Events[0].Revision} came in two replies");
                }

                foreach (var e in reply.Events)
                {
                    Verify(e, reply.Time);
                }

                if (reply.Revision < reply.Events[^1].Revision)
                {
                    AddViolation(
                        "bookmarkable",
                        $"a reply at revision {reply.Revision} holds {reply.Events[^1].Change}"
                    );
                }

                // Some clients resume after the header's revision. They join fragments first.
                if (!reply.IsFragment)
                {
                    CheckCompleteThrough(reply.Revision, "a header");
                }

                break;
            case WatchReplyKind.Progress:
                CheckProgress(reply.Revision);
                break;
            case WatchReplyKind.Canceled when reply.CompactRevision > 0:
                CheckCompaction(reply.CompactRevision, reply.Time);
                break;
        }
    }

    private void Verify(SeenEvent e, long time)
    {
        if (!_subscription.Wants(e.Change))
        {
            AddViolation("filter", $"received {e.Change}");
            return;
        }

        if (e.Revision < _lastRevision)
        {
            AddViolation("ordered", $"received {e.Change} after revision {_lastRevision}");
        }

        if (e.Revision <= _lastProgress)
        {
            AddViolation("bookmarkable", $"received {e.Change} after a progress notification for {_lastProgress}");
        }

        if (!_position.TryGetValue((e.Revision, e.Key), out var position) || _expectedEvents[position].Value != e.Value)
        {
            AddViolation("false", $"received {e.Change}, which is not in the log");
        }
        else if (position < _next && !_missing.Remove(position))
        {
            AddViolation(
                e.Revision < _start ? "resumable" : "unique",
                $"received {e.Change} again or from before its start {_start}"
            );
        }
        else if (position < _next)
        {
            AddViolation("ordered", $"received {e.Change} late");
        }
        else
        {
            Advance(e, position, time);
        }

        _lastRevision = Math.Max(_lastRevision, e.Revision);
    }

    private void Advance(SeenEvent e, int position, long time)
    {
        if (position > _next)
        {
            AddViolation(
                _lastRevision == 0 ? "resumable" : "reliable",
                $"received {e.Change} without {_expectedEvents[_next].Change} (lost {position - _next}) before it"
            );
            _missing.UnionWith(Enumerable.Range(_next, position - _next));
        }

        _next = position + 1;
        var expected = _expectedEvents[position];
        var previous = _subscription.WantsPrevious ? expected.Previous : null;
        if (e.Previous != previous && !(e.Previous is null && IsCompacted(e.Revision, time)))
        {
            AddViolation(
                "prev_kv",
                $"received {e.Change} with previous value {e.Previous ?? "nothing"}, the log had "
                    + $"{previous ?? "nothing"}"
            );
        }

        if (e.CreateRevision != expected.CreateRevision || e.Version != expected.Version)
        {
            AddViolation(
                "version",
                $"received {e.Change} as version {e.Version} since {e.CreateRevision}, the log had "
                    + $"{expected.Version} since {expected.CreateRevision}"
            );
        }
    }

    private void CheckCompleteThrough(long revision, string claim)
    {
        if (_next < _expectedEvents.Length && _expectedEvents[_next].Revision <= revision)
        {
            AddViolation(
                "bookmarkable",
                $"{claim} up to {revision}, but {_expectedEvents[_next].Change} was not received"
            );
        }
    }

    private void CheckProgress(long revision)
    {
        CheckCompleteThrough(revision, "progress");
        if (revision < Math.Max(_lastProgress, _start - 1))
        {
            AddViolation(
                "progress",
                $"progress went back to {revision} (progress was {_lastProgress}, asked from {_start})"
            );
        }

        if (revision > _replay.LastRevision)
        {
            AddViolation("progress", $"progress up to {revision}, but the store ends at {_replay.LastRevision}");
        }

        _lastProgress = Math.Max(_lastProgress, revision);
    }

    /// <summary>
    /// Checks a cancellation by compaction. The watcher may miss the events below the compacted revision.
    /// </summary>
    private void CheckCompaction(long revision, long time)
    {
        if (_start >= revision || !_compactions.Any(c => c.Revision == revision && c.Call <= time))
        {
            AddViolation(
                "resumable",
                $"canceled as compacted at {revision}, but it had asked from {_start}, or no client requested "
                    + "that compaction"
            );
        }

        while (_next < _expectedEvents.Length && _expectedEvents[_next].Revision < revision)
        {
            _next++;
        }
    }

    /// <summary>
    /// Returns whether a compaction may have removed the previous value. A compaction at the event's own revision is
    /// enough.
    /// </summary>
    private bool IsCompacted(long revision, long time) =>
        _compactions.Any(c => c.Revision >= revision && c.Call <= time);

    private void AddViolation(string check, string what) =>
        _violations.Add(
            $"{check}: watcher {_subscription.Watcher} of '{_subscription.Prefix}' at {_stream.Node}: {what}"
        );
}
