using Microsoft.Extensions.Hosting;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Indexes this member's watchers by path, and wakes those whose znodes have changed. Each <see cref="Watcher"/> then
/// reads its events from the history, so the lock covers one path at a time, and no connection waits for another.
/// Invariant: a watcher has been woken for every change of its paths up to <see cref="Revision"/>.
/// </summary>
internal sealed class WatchTable(IKvStore store, IHostApplicationLifetime lifetime)
{
    // If a path has more watchers than this, they are woken once for all new revisions instead of for each event.
    // Otherwise the work would be events times watchers.
    private const int MaxWatchersPerEvent = 8;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Entry> _byPath = new(StringComparer.Ordinal);
    private readonly HashSet<Watcher> _watchers = [];
    private volatile KvView? _view;
    private long _revision;
    private int _recursiveCount;
    private bool _isFollowing;

    // The last revision of the changes that are being dispatched. Between dispatches it equals _revision.
    private long _passEnd;

    /// <summary>Gets the revision up to which all changes have been dispatched.</summary>
    public long Revision => Volatile.Read(ref _revision);

    /// <summary>Gets this member's latest view. The table can have one a moment before the store shows it.</summary>
    public KvView View =>
        _view is { } own && store.View is var shown && own.Revision > shown.Revision ? own : store.View;

    /// <summary>Gets the number of watches. Each kind of watch on a path counts.</summary>
    public int Count { get; private set; }

    public static bool IsRecursive(WatchKinds kinds) => (kinds & WatchKinds.Recursive) != 0;

    /// <summary>Gets the number of connections that have watches, of watched paths, and of their pairs.</summary>
    public (int Connections, int Paths, int Pairs) Summarize() =>
        (GetWatchers().Length, _byPath.Count, GetWatchers().Sum(watcher => watcher.PathCount));

    /// <summary>Returns all pairs of watched path and session.</summary>
    public IEnumerable<(string Path, long SessionId)> List() =>
        GetWatchers().SelectMany(watcher => watcher.ListPaths(), (watcher, path) => (path, watcher.SessionId));

    /// <summary>Records the kinds of watches that a watcher has on a path, for changes after a revision.</summary>
    public void Set(Watcher watcher, string path, WatchKinds kinds, long after)
    {
        lock (_gate)
        {
            var before = Replace(watcher, path, kinds);
            Count += int.PopCount((int)kinds) - int.PopCount((int)before);
            _recursiveCount += (IsRecursive(kinds) ? 1 : 0) - (IsRecursive(before) ? 1 : 0);
            _ = watcher.PathCount > 0 ? _watchers.Add(watcher) : _watchers.Remove(watcher);
            if ((kinds & ~before) == WatchKinds.None)
            {
                return;
            }

            if (!_isFollowing)
            {
                _isFollowing = true;
                _revision = _passEnd = after;

                // The task outlives this request, so start it without the request's execution context, which it would
                // otherwise keep alive.
                ThreadPool.UnsafeQueueUserWorkItem(static table => _ = table.FollowAsync(), this, preferLocal: false);
            }
            else if (after < _passEnd)
            {
                watcher.Wake(after + 1, _passEnd);
            }
        }
    }

    private Watcher[] GetWatchers()
    {
        lock (_gate)
        {
            return [.. _watchers];
        }
    }

    /// <summary>Returns the kinds that the watcher had.</summary>
    private WatchKinds Replace(Watcher watcher, string path, WatchKinds kinds)
    {
        if (!_byPath.TryGetValue(path, out var entry))
        {
            _byPath.Add(path, entry = []);
        }

        entry.Remove(watcher, out var before);
        if (kinds != WatchKinds.None)
        {
            entry.Add(watcher, kinds);
        }
        else if (entry.Count == 0)
        {
            _byPath.Remove(path);
        }
        else if (Watcher.IsOversized(entry.Count, entry.Capacity))
        {
            entry.TrimExcess();
        }

        return before;
    }

    /// <summary>Dispatches new changes. Runs only while watches exist, to avoid needless wake-ups on writes.</summary>
    private async Task FollowAsync()
    {
        while (!lifetime.ApplicationStopping.IsCancellationRequested && TryKeepFollowing())
        {
            try
            {
                Dispatch(await store.ReadAsync(Revision + 1, lifetime.ApplicationStopping));
            }
            catch (Exception e) when (e is OperationCanceledException or KvException { Code: KvErrorCode.Timeout })
            {
                // The store is idle, or the server is stopping.
            }
        }
    }

    private bool TryKeepFollowing()
    {
        lock (_gate)
        {
            // Drop the table's own view once the store has caught up with it, or it would keep compacted data in
            // memory.
            _view = _view?.Revision > store.View.Revision ? _view : null;
            return _isFollowing = Count > 0 || _view is not null;
        }
    }

    private void Dispatch(KvView view)
    {
        lock (_gate)
        {
            _view = view;
            _passEnd = view.Revision;
        }

        try
        {
            foreach (var (revision, path) in ZnodeEvent.PathsAfter(Revision, view))
            {
                Wake(path, revision, isAncestor: false);
                foreach (var length in _recursiveCount > 0 ? Watcher.GetAncestorLengths(path) : [])
                {
                    Wake(path.AsSpan(0, length), revision, isAncestor: true);
                }
            }
        }
        catch (KvException e) when (e.Code == KvErrorCode.Compacted)
        {
            // The changes were compacted before they were dispatched, so their paths are unknown. Wake all watchers,
            // and let each find out whether it has missed events.
            Array.ForEach(GetWatchers(), watcher => watcher.Wake(Revision + 1, view.Revision));
        }

        Volatile.Write(ref _revision, view.Revision);
    }

    private void Wake(ReadOnlySpan<char> path, long revision, bool isAncestor)
    {
        lock (_gate)
        {
            if (!_byPath.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(path, out var entry))
            {
                return;
            }

            ref var wokenThrough = ref isAncestor ? ref entry.RecursiveWokenThrough : ref entry.WokenThrough;
            if (revision <= wokenThrough)
            {
                return;
            }

            wokenThrough = entry.Count > MaxWatchersPerEvent ? _passEnd : revision;
            foreach (var (watcher, kinds) in entry)
            {
                if (!isAncestor || IsRecursive(kinds))
                {
                    watcher.Wake(revision, wokenThrough);
                }
            }
        }
    }

    /// <summary>The watchers of one path.</summary>
    private sealed class Entry : Dictionary<Watcher, WatchKinds>
    {
        public long WokenThrough;
        public long RecursiveWokenThrough;
    }
}
