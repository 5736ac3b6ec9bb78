using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Records each revision that the watchers on all keys receive, and when it was first received. The store can then
/// compact recorded revisions.
/// </summary>
internal sealed class LogRecorder
{
    private readonly Lock _gate = new();
    private readonly Dictionary<long, IReadOnlyList<KeyChange>> _revisions = [];
    private readonly Dictionary<long, long> _seenAt = [];
    private readonly List<string> _conflicts = [];
    private readonly List<Compaction> _compactions = [];
    private long _contiguous = 1;
    private long _lastChange;
    private long _end = long.MaxValue;
    private WatchReply? _jump;

    /// <summary>Gets the first revision of the run.</summary>
    public long First { get; private set; } = 2;

    /// <summary>Gets the last recorded revision that changed a key, or 0.</summary>
    public long LastChange => Interlocked.Read(ref _lastChange);

    /// <summary>Gets the revision up to which the record is complete.</summary>
    public long Contiguous
    {
        get
        {
            lock (_gate)
            {
                return _contiguous;
            }
        }
    }

    /// <summary>Gets the first reply that reported a compaction which nobody requested. A restore causes one.</summary>
    public WatchReply? Jump => Volatile.Read(ref _jump);

    /// <summary>Gets the revisions that two watchers saw differently.</summary>
    public IReadOnlyList<string> Conflicts
    {
        get
        {
            lock (_gate)
            {
                return [.. _conflicts];
            }
        }
    }

    /// <summary>
    /// Records a reply of a watch on all keys that began within the record. The watch skips the revisions of znodes and
    /// of Consul's sessions, so each reply completes the record up to its last event or its progress notification.
    /// </summary>
    public void Add(WatchReply reply)
    {
        lock (_gate)
        {
            foreach (var group in reply.Events.GroupBy(e => e.Revision))
            {
                _contiguous = Math.Max(_contiguous, group.Key);
                if (group.Key > _end)
                {
                    break;
                }

                IReadOnlyList<KeyChange> changes = [.. group.Select(e => e.Change)];
                if (_revisions.TryAdd(group.Key, changes))
                {
                    _seenAt[group.Key] = reply.Time;
                }
                else if (!_revisions[group.Key].SequenceEqual(changes))
                {
                    _conflicts.Add(
                        $"revision {group.Key} was received as [{string.Join(", ", _revisions[group.Key])}] "
                            + $"and as [{string.Join(", ", changes)}]"
                    );
                }

                _seenAt[group.Key] = Math.Min(_seenAt[group.Key], reply.Time);
                _lastChange = Math.Max(_lastChange, group.Key);
            }

            if (reply.Kind == WatchReplyKind.Progress)
            {
                _contiguous = Math.Max(_contiguous, reply.Revision);
            }

            if (reply.CompactRevision > 0 && !_compactions.Exists(c => c.Revision == reply.CompactRevision))
            {
                _jump ??= reply;
            }
        }
    }

    /// <summary>Begins the record after the revision of a store without keys. No watcher may run yet.</summary>
    public void BeginAfter(long revision)
    {
        lock (_gate)
        {
            _contiguous = revision;
            First = revision + 1;
        }
    }

    /// <summary>Ends the record at a revision. Later changes are left out, even those that have arrived.</summary>
    public void EndAt(long revision)
    {
        lock (_gate)
        {
            _end = revision;
            foreach (var later in _revisions.Keys.Where(recorded => recorded > revision).ToArray())
            {
                _revisions.Remove(later);
                _seenAt.Remove(later);
            }

            _lastChange = _revisions.Keys.DefaultIfEmpty().Max();
        }
    }

    /// <summary>Records a request for a compaction.</summary>
    public void Compact(long revision)
    {
        lock (_gate)
        {
            _compactions.Add(new Compaction(HistoryRecorder.Now, revision));
        }
    }

    /// <summary>Returns the time at which a watcher first saw each revision.</summary>
    public IReadOnlyDictionary<long, long> SeenAt()
    {
        lock (_gate)
        {
            return new Dictionary<long, long>(_seenAt);
        }
    }

    /// <summary>Returns the log up to <see cref="Contiguous"/>.</summary>
    public LogDump Dump()
    {
        lock (_gate)
        {
            return new LogDump([.. _revisions.OrderBy(r => r.Key).SelectMany(r => r.Value)], First, _contiguous)
            {
                Compactions = [.. _compactions],
            };
        }
    }
}
