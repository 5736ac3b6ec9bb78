using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Watch;

/// <summary>
/// Wakes the watchers that match each event. The watchers then read the history on their own threads. The cost of
/// publishing depends on the number of events and matching watchers, not on the total number of watchers.
/// </summary>
public sealed class WatchHub
{
    private const long MaxChecksPerBatch = 1 << 22;

    /// <summary>
    /// The interval between progress notifications once compaction is in use. It is shorter than any practical
    /// retention.
    /// </summary>
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly Dictionary<byte[], WatcherSet> _byKey = new(KeyEquality.Instance);
    private readonly IntervalIndex _byRange = new();
    private readonly HashSet<KvWatcher> _wantProgress = [];
    private readonly List<KvWatcher> _woken = [];
    private readonly HashSet<RevisionWaiter> _waiters = [];
    private KvView _view;
    private long _published;
    private long _progressDue;
    private TimeSpan _progressDueSince;

    internal WatchHub(KvView view)
    {
        _view = view;
        _published = _progressDue = view.Revision;
        _progressDueSince = view.LogTime;
    }

    internal KvView View => Volatile.Read(ref _view);

    /// <summary>Gets the revision up to which all watchers have been woken for their events.</summary>
    internal long Published => Volatile.Read(ref _published);

    /// <summary>Gets the minimum revision to report to watchers that request progress notifications.</summary>
    internal long ProgressDue => Volatile.Read(ref _progressDue);

    /// <summary>True when there are no watchers.</summary>
    internal bool IsEmpty
    {
        get
        {
            lock (_gate)
            {
                return _byKey.Count == 0 && _byRange.IsEmpty;
            }
        }
    }

    /// <summary>Opens a watcher for the keys and the start revision of <paramref name="spec"/>.</summary>
    public IKvWatcher Open(WatchSpec spec)
    {
        lock (_gate)
        {
            // Publish sets the view and wakes its watchers under this lock. So the new watcher cannot miss a batch:
            // each is either in this view, or will wake the watcher.
            var watcher = new KvWatcher(this, spec, _view.Revision);
            if (spec.Progress)
            {
                _wantProgress.Add(watcher);
            }

            if (spec.Range.IsSingle)
            {
                var key = watcher.Range.Start.ToArray();
                if (!_byKey.TryGetValue(key, out var set))
                {
                    _byKey.Add(key, set = new WatcherSet());
                }

                set.Add(watcher);
            }
            else
            {
                _byRange.Add(watcher);
            }

            return watcher;
        }
    }

    /// <summary>Returns the state once it has reached <paramref name="revision"/>.</summary>
    public async ValueTask<KvView> WaitForRevisionAsync(long revision, CancellationToken cancellationToken)
    {
        if (View.Revision >= revision)
        {
            return View;
        }

        var waiter = new RevisionWaiter(revision);
        lock (_gate)
        {
            if (_view.Revision >= revision)
            {
                return _view;
            }

            _waiters.Add(waiter);
        }

        try
        {
            return await waiter.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                _waiters.Remove(waiter);
            }
        }
    }

    internal void Close(KvWatcher watcher)
    {
        lock (_gate)
        {
            if (watcher.WantsProgress)
            {
                _wantProgress.Remove(watcher);
            }

            if (!watcher.Range.IsSingle)
            {
                _byRange.Remove(watcher);
                return;
            }

            var key = watcher.Range.Start.ToArray();
            if (!_byKey.TryGetValue(key, out var set))
            {
                return;
            }

            set.Remove(watcher);
            if (set.Count == 0)
            {
                _byKey.Remove(key);
            }
        }
    }

    /// <summary>
    /// Makes <paramref name="view"/> current and wakes the watchers of its events from <paramref name="firstEvent"/>
    /// on.
    /// </summary>
    internal void Publish(KvView view, long firstEvent)
    {
        lock (_gate)
        {
            MoveTo(view);
            if (_byKey.Count > 0 || !_byRange.IsEmpty)
            {
                WakeMatching(view, firstEvent);
            }

            Volatile.Write(ref _published, view.Revision);
        }

        foreach (var watcher in _woken)
        {
            watcher.Notify();
        }

        _woken.Clear();
    }

    /// <summary>
    /// Publishes <paramref name="view"/> after a snapshot is installed. The events since the previous view were not
    /// dispatched, so every watcher must scan.
    /// </summary>
    internal void Install(KvView view)
    {
        lock (_gate)
        {
            var since = _view.Revision + 1;
            MoveTo(view);
            WakeAll(since, view.Revision);
            Volatile.Write(ref _published, view.Revision);
        }

        foreach (var watcher in _woken)
        {
            watcher.Notify();
        }

        _woken.Clear();
    }

    private void MoveTo(KvView view)
    {
        RaiseProgress(view);
        Volatile.Write(ref _view, view);
        foreach (var waiter in _waiters)
        {
            if (waiter.Revision <= view.Revision)
            {
                waiter.TrySetResult(view);
            }
        }
    }

    /// <summary>
    /// Schedules progress notifications, so that idle clients can resume after a compaction. Periodic notifications
    /// usually suffice, because Kubernetes and time-based retention compact revisions that are minutes old. A
    /// notification is sent immediately if the compact revision approaches the last reported revision.
    /// </summary>
    private void RaiseProgress(KvView view)
    {
        if (view.CompactRevision < 1 || view.Revision == _progressDue)
        {
            return;
        }

        var middle = view.CompactRevision + ((view.Revision - view.CompactRevision) / 2);
        if (_progressDue >= middle && view.LogTime - _progressDueSince < ProgressInterval)
        {
            return;
        }

        _progressDueSince = view.LogTime;
        Volatile.Write(ref _progressDue, view.Revision);
        _woken.AddRange(_wantProgress);
    }

    /// <summary>
    /// Wakes the watchers of the new events. The work is events times watchers, so above a limit all watchers scan the
    /// rest themselves, off the apply thread.
    /// </summary>
    private void WakeMatching(KvView view, long firstEvent)
    {
        var history = view.History;
        var checks = 0L;
        for (var position = firstEvent; position < history.End; position++)
        {
            var version = history[position]!;
            if (checks > MaxChecksPerBatch)
            {
                WakeAll(version.ModRevision, view.Revision);
                return;
            }

            checks += _byKey.GetValueOrDefault(version.Key)?.Wake(version, _woken) ?? 0;
            checks += _byRange.Wake(version, _woken);
        }
    }

    private void WakeAll(long since, long revision)
    {
        foreach (var set in _byKey.Values)
        {
            set.WakeAll(since, revision, _woken);
        }

        _byRange.WakeAll(since, revision, _woken);
    }

    /// <summary>Completes when the state reaches a revision.</summary>
    private sealed class RevisionWaiter(long revision)
        : TaskCompletionSource<KvView>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Revision => revision;
    }
}

/// <summary>The watchers of the same keys. Adding and removing one is O(1).</summary>
internal sealed class WatcherSet
{
    private readonly List<KvWatcher> _watchers = [];

    public int Count => _watchers.Count;

    public void Add(KvWatcher watcher)
    {
        watcher.IndexInSet = _watchers.Count;
        _watchers.Add(watcher);
    }

    public void Remove(KvWatcher watcher)
    {
        var last = _watchers[^1];
        last.IndexInSet = watcher.IndexInSet;
        _watchers[watcher.IndexInSet] = last;
        _watchers.RemoveAt(_watchers.Count - 1);
    }

    public void WakeAll(long since, long revision, List<KvWatcher> woken)
    {
        foreach (var watcher in _watchers)
        {
            watcher.WakeFrom(since, revision);
        }

        woken.AddRange(_watchers);
    }

    /// <summary>Returns the number of watchers that it has checked.</summary>
    public int Wake(KeyVersion version, List<KvWatcher> woken)
    {
        foreach (var watcher in _watchers)
        {
            if (watcher.Wake(version))
            {
                woken.Add(watcher);
            }
        }

        return _watchers.Count;
    }
}
