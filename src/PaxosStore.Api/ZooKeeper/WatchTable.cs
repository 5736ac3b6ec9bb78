using Microsoft.Extensions.Hosting;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Holds this member's watches by path, and dispatches events from the store's history to them. Invariant: watchers
/// have received exactly the events up to the table's view. A watch that is registered together with a read of that
/// view therefore sees every later event and no earlier event.
/// </summary>
internal sealed class WatchTable(IKvStore store, IHostApplicationLifetime lifetime)
{
    private const WatchKinds OneShot = WatchKinds.Data | WatchKinds.Children;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Dictionary<Watcher, WatchKinds>> _byPath = new(StringComparer.Ordinal);
    private readonly HashSet<Watcher> _fired = [];
    private KvView? _view;
    private int _recursive;
    private bool _isFollowing;

    /// <summary>Dispatches all pending events and returns this member's latest view.</summary>
    public KvView CatchUp()
    {
        lock (_gate)
        {
            return MoveTo(store.View);
        }
    }

    /// <summary>
    /// Registers the watches that <paramref name="selectWatches"/> returns for the latest tree, and returns that tree.
    /// </summary>
    public ZnodeTree Register(
        Watcher watcher,
        Func<ZnodeTree, IEnumerable<(string Path, WatchKinds Kind)>> selectWatches
    )
    {
        lock (_gate)
        {
            _view = MoveTo(store.View);
            var tree = new ZnodeTree(_view);
            foreach (var (path, kind) in selectWatches(tree))
            {
                Set(watcher, path, GetKinds(watcher, path) | kind);
            }

            if (!_isFollowing)
            {
                _ = Task.Run(FollowAsync);
            }

            _isFollowing = true;
            return tree;
        }
    }

    /// <summary>
    /// Returns whether the watcher has a matching watch at the latest revision, and optionally removes it.
    /// </summary>
    public (bool IsHeld, long Revision) Check(Watcher watcher, Request.CheckWatches request)
    {
        lock (_gate)
        {
            var revision = MoveTo(store.View).Revision;
            var registeredKinds = GetKinds(watcher, request.Path);
            if (request.Removes)
            {
                Set(watcher, request.Path, registeredKinds & ~request.Kinds);
            }

            return ((registeredKinds & request.Kinds) != 0, revision);
        }
    }

    public void RemoveAll(Watcher watcher)
    {
        lock (_gate)
        {
            foreach (var path in watcher.Paths.ToArray())
            {
                Set(watcher, path, WatchKinds.None);
            }
        }
    }

    /// <summary>Returns all pairs of watched path and session.</summary>
    public List<(string Path, long SessionId)> List()
    {
        lock (_gate)
        {
            return
            [
                .. _byPath.SelectMany(
                    watched => watched.Value.Keys,
                    (watched, watcher) => (watched.Key, watcher.SessionId)
                ),
            ];
        }
    }

    /// <summary>Gets the number of watches. Each kind of watch on a path counts.</summary>
    public int Count { get; private set; }

    /// <summary>Dispatches new events. Runs only while watches exist, to avoid needless wake-ups on writes.</summary>
    private async Task FollowAsync()
    {
        for (var view = store.View; !lifetime.ApplicationStopping.IsCancellationRequested; )
        {
            lock (_gate)
            {
                view = MoveTo(view);
                _isFollowing = Count > 0;
                if (!_isFollowing)
                {
                    return;
                }
            }

            try
            {
                view = await store.ReadAsync(view.Revision + 1, lifetime.ApplicationStopping);
            }
            catch (Exception e) when (e is OperationCanceledException or KvException { Code: KvErrorCode.Timeout })
            {
                // The store is idle, or the server is stopping.
            }
        }
    }

    private KvView MoveTo(KvView view)
    {
        if (_view?.Revision > view.Revision)
        {
            return _view;
        }

        try
        {
            if (Count > 0 && _view!.Revision < view.Revision)
            {
                ZnodeEvent.After(_view.Revision, view).ForEach(Fire);
            }
        }
        catch (KvException e)
        {
            foreach (var watcher in _byPath.Values.SelectMany(watchers => watchers.Keys))
            {
                watcher.Fail(e.Code);
            }
        }

        // An empty table is not updated, so it must not keep an old view in memory.
        _view = Count > 0 || view.Revision > store.View.Revision ? view : null;
        return view;
    }

    /// <summary>Dispatches an event once per connection, even if several of its watches match.</summary>
    private void Fire(ZnodeEvent znodeEvent)
    {
        Collect(
            znodeEvent.Path,
            WatchKinds.Persistent
                | znodeEvent.Change switch
                {
                    ZnodeChange.Children => WatchKinds.Children,
                    ZnodeChange.Deleted => OneShot | WatchKinds.Recursive,
                    _ => WatchKinds.Data | WatchKinds.Recursive,
                }
        );
        for (
            var ancestor = znodeEvent.Path.AsSpan();
            _recursive > 0 && znodeEvent.Change != ZnodeChange.Children && ancestor.Length > 1;

        )
        {
            ancestor = ancestor[..Math.Max(1, ancestor.LastIndexOf('/'))];
            Collect(ancestor, WatchKinds.Recursive);
        }

        foreach (var watcher in _fired)
        {
            watcher.Enqueue(znodeEvent);
        }

        _fired.Clear();
    }

    private void Collect(ReadOnlySpan<char> watched, WatchKinds kinds)
    {
        if (!_byPath.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(watched, out var path, out var watchers))
        {
            return;
        }

        // A dictionary allows removing and overwriting entries while it is enumerated.
        foreach (var (watcher, registeredKinds) in watchers)
        {
            if ((registeredKinds & kinds) != 0)
            {
                _fired.Add(watcher);
            }

            if ((registeredKinds & kinds & OneShot) != 0)
            {
                Set(watcher, path, registeredKinds & ~(kinds & OneShot));
            }
        }
    }

    private WatchKinds GetKinds(Watcher watcher, string path) =>
        _byPath.GetValueOrDefault(path)?.GetValueOrDefault(watcher) ?? WatchKinds.None;

    private void Set(Watcher watcher, string path, WatchKinds kinds)
    {
        var before = GetKinds(watcher, path);
        if (kinds == before)
        {
            return;
        }

        // This step can fail, so it comes first.
        if (before == WatchKinds.None)
        {
            watcher.AddPath(path);
        }

        _recursive += (kinds.HasFlag(WatchKinds.Recursive) ? 1 : 0) - (before.HasFlag(WatchKinds.Recursive) ? 1 : 0);
        if (!_byPath.TryGetValue(path, out var watchers))
        {
            _byPath.Add(path, watchers = []);
        }

        watchers[watcher] = kinds;
        Count += int.PopCount((int)kinds) - int.PopCount((int)before);
        if (kinds == WatchKinds.None)
        {
            watcher.RemovePath(path);
            watchers.Remove(watcher);
            if (watchers.Count == 0)
            {
                _byPath.Remove(path);
            }
            else if (Watcher.IsOversized(watchers.Count, watchers.Capacity))
            {
                // Trimming would end the enumeration in Collect.
                _byPath[path] = new(watchers);
            }
        }
    }
}
