using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

/// <summary>
/// Checks the replies to one watcher against the log, in the simulator and in recorded runs. A violation has etcd's
/// name for the guarantee: <list type="bullet"> <item><c>ordered</c>: revisions never decrease within a stream;</item>
/// <item><c>unique</c>: no event arrives twice;</item> <item><c>atomic</c>: the events of one revision come in one
/// reply, unless the watcher asked for fragments;</item> <item><c>reliable</c>: no event is missing, neither between
/// two others nor at the end of the run;</item> <item> <c>resumable</c>: a stream begins with the first event at or
/// after its start revision, unless it says that history was compacted; </item> <item> <c>bookmarkable</c>: a progress
/// notification arrives after all events up to its revision and before all others, and no header of a complete reply is
/// ahead of an event that is still to come; </item> <item><c>prev_kv</c>: the previous value is the one in the log, if
/// the watcher asked for it;</item> <item><c>filter</c>: the watcher gets only the keys and kinds of events that it
/// asked for;</item> <item> <c>progress</c>: the revisions of notifications never decrease, never run ahead of the
/// store and never precede the start of the watch (they may lag behind events); </item> <item> <c>version</c>: version
/// and creation revision are those of the log; <c>false</c>: the event never happened. </item> </list>
/// </summary>
/// <param name="wants">Whether the watcher asked for a change.</param>
/// <param name="wantsPrevious">Whether it asked for previous values.</param>
/// <param name="report">Receives the guarantee and the description of each violation.</param>
public sealed partial class WatchChecker(Func<KeyChange, bool> wants, bool wantsPrevious, Action<string, string> report)
{
    private readonly List<SeenEvent> _due = [];
    private readonly HashSet<int> _missing = [];
    private int _next;
    private long _start;
    private long _lastRevision;
    private long _lastProgress;
    private long _lastWholeRevision;

    /// <summary>Adds the next event of the log. Add each event before a reply that could cover it.</summary>
    public void Expect(SeenEvent e)
    {
        if (!wants(e.Change))
        {
            return;
        }

        _due.Add(e);
        if (e.Revision < _start)
        {
            _next = _due.Count;
        }
    }

    /// <summary>
    /// Begins a stream. If the previous stream ended within a revision, the new stream repeats the whole revision.
    /// </summary>
    public void Begin(long start)
    {
        var position = FindFirst(start);
        if (_start != 0 && position > _next)
        {
            report("resumable", $"the harness left out {_due[_next].Change} itself");
        }

        _next = position;
        _start = start;
        _lastRevision = _lastProgress = _lastWholeRevision = 0;
    }

    /// <summary>Checks a reply with events.</summary>
    /// <param name="reply">The reply.</param>
    /// <param name="compacted">The revision up to which a compaction may have removed previous values.</param>
    public void CheckEvents(WatchReply reply, long compacted)
    {
        if (reply.Events[0].Revision == _lastWholeRevision)
        {
            report("atomic", $"revision {_lastWholeRevision} came in two replies");
        }

        foreach (var e in reply.Events)
        {
            CheckEvent(e, compacted);
        }

        if (reply.Revision < reply.Events[^1].Revision)
        {
            report("bookmarkable", $"a reply at revision {reply.Revision} holds {reply.Events[^1].Change}");
        }

        // Some clients resume after the header's revision. They join fragments first.
        _lastWholeRevision = reply.IsFragment ? 0 : reply.Events[^1].Revision;
        if (!reply.IsFragment)
        {
            CheckCompleteThrough(reply.Revision, "a header");
        }
    }

    /// <summary>Checks a claim that all events up to a revision have arrived.</summary>
    public void CheckProgress(long revision, long storeRevision)
    {
        CheckCompleteThrough(revision, "progress");
        if (revision < Math.Max(_lastProgress, _start - 1))
        {
            report("progress", $"progress went back to {revision} (progress was {_lastProgress}, asked from {_start})");
        }

        if (revision > storeRevision)
        {
            report("progress", $"progress up to {revision}, but the store ends at {storeRevision}");
        }

        _lastProgress = Math.Max(_lastProgress, revision);
    }

    /// <summary>Checks a cancellation by compaction. The watcher may miss the events below the revision.</summary>
    /// <param name="revision">The compacted revision that the reply names.</param>
    /// <param name="isPossible">Whether the store can have compacted that revision.</param>
    public void CheckCompaction(long revision, bool isPossible)
    {
        if (_start >= revision || !isPossible)
        {
            report(
                "resumable",
                $"canceled as compacted at {revision}, but it had asked from {_start}, or there is no such compaction"
            );
        }

        _next = Math.Max(_next, FindFirst(revision));
    }

    /// <summary>Checks that every event has arrived.</summary>
    public void CheckEnd()
    {
        if (_next < _due.Count)
        {
            report("reliable", $"{_due.Count - _next} events were never received, the first is {_due[_next].Change}");
        }
    }

    private void CheckEvent(SeenEvent e, long compacted)
    {
        if (!wants(e.Change))
        {
            report("filter", $"received {e.Change}");
            return;
        }

        if (e.Revision < _lastRevision)
        {
            report("ordered", $"received {e.Change} after revision {_lastRevision}");
        }

        if (e.Revision <= _lastProgress)
        {
            report("bookmarkable", $"received {e.Change} after a progress notification for {_lastProgress}");
        }

        var position = Find(e.Change);
        if (position < 0)
        {
            report("false", $"received {e.Change}, which is not in the log");
        }
        else if (position >= _next)
        {
            Advance(e, position, compacted);
        }
        else if (_missing.Remove(position))
        {
            report("ordered", $"received {e.Change} late");
        }
        else
        {
            report(
                e.Revision < _start ? "resumable" : "unique",
                $"received {e.Change} again or from before its start {_start}"
            );
        }

        _lastRevision = Math.Max(_lastRevision, e.Revision);
    }

    private void Advance(SeenEvent e, int position, long compacted)
    {
        if (position > _next)
        {
            report(
                _lastRevision == 0 ? "resumable" : "reliable",
                $"received {e.Change} without {_due[_next].Change} (lost {position - _next}) before it"
            );
            _missing.UnionWith(Enumerable.Range(_next, position - _next));
        }

        _next = position + 1;
        var expected = _due[position];
        var previous = wantsPrevious ? expected.Previous : null;
        if (e.Previous != previous && !(e.Previous is null && e.Revision <= compacted))
        {
            report(
                "prev_kv",
                $"received {e.Change} with previous value {e.Previous ?? "nothing"}, the log had "
                    + $"{previous ?? "nothing"}"
            );
        }

        var hasOtherVersion = e.CreateRevision != expected.CreateRevision || e.Version != expected.Version;
        if (hasOtherVersion && e.Version != SeenEvent.NoVersion)
        {
            report(
                "version",
                $"received {e.Change} as version {e.Version} since {e.CreateRevision}, the log had "
                    + $"{expected.Version} since {expected.CreateRevision}"
            );
        }
    }

    private void CheckCompleteThrough(long revision, string claim)
    {
        if (_next < _due.Count && _due[_next].Revision <= revision)
        {
            report("bookmarkable", $"{claim} up to {revision}, but {_due[_next].Change} was not received");
        }
    }

    /// <summary>
    /// Returns the position of a change, or -1. A revision may hold equal changes, so the next one is tried first.
    /// </summary>
    private int Find(KeyChange change)
    {
        if (_next < _due.Count && _due[_next].Change == change)
        {
            return _next;
        }

        var first = FindFirst(change.Revision);
        return _due.FindIndex(first, FindFirst(change.Revision + 1) - first, e => e.Change == change);
    }

    /// <summary>Returns the position of the first event at or after a revision.</summary>
    private int FindFirst(long revision) =>
        ~_due.BinarySearch(default, Comparer<SeenEvent>.Create((e, _) => e.Revision < revision ? -1 : 1));
}
