using PaxosStore.Kv;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// One connection as the <see cref="WatchTable"/> sees it: the paths that it watches, and the events that wait to be
/// sent.
/// </summary>
internal sealed class Watcher(long sessionId, ClientIdentity identity)
{
    /// <summary>Bounds the memory of a connection's watches and waiting events together.</summary>
    private const long MaxBytes = 128 << 20;

    private readonly Lock _gate = new();
    private readonly HashSet<string> _paths = [];
    private readonly Queue<ZnodeEvent> _events = new();
    private TaskCompletionSource? _ready;
    private KvErrorCode _failure;
    private long _bytes;

    public long SessionId => sessionId;

    /// <summary>Changes only under the table's lock.</summary>
    public IReadOnlyCollection<string> Paths => _paths;

    public void AddPath(string path)
    {
        lock (_gate)
        {
            if (_paths.Add(path))
            {
                Hold(path);
            }
        }
    }

    public void RemovePath(string path)
    {
        lock (_gate)
        {
            if (_paths.Remove(path))
            {
                _bytes -= Size(path);
            }
        }
    }

    /// <summary>Queues an event, unless the connection may not read its znode.</summary>
    public void Tell(in ZnodeEvent happened)
    {
        if (!happened.Acl.Allows(identity.Ids, ZnodeRights.Read))
        {
            return;
        }

        lock (_gate)
        {
            if (_failure != KvErrorCode.None)
            {
                return;
            }

            _events.Enqueue(happened with { Acl = [] });
            Hold(happened.Path);
            _ready?.TrySetResult();
        }
    }

    /// <summary>
    /// Ends the connection, because it would miss events. Its client connects again and finds out what has changed.
    /// </summary>
    public void Fail(KvErrorCode reason)
    {
        lock (_gate)
        {
            _failure = reason;
            _ready?.TrySetResult();
        }
    }

    /// <summary>Completes when <see cref="Send"/> has something to do.</summary>
    public Task ReadyAsync()
    {
        lock (_gate)
        {
            if (_events.Count > 0 || _failure != KvErrorCode.None)
            {
                return Task.CompletedTask;
            }

            if (_ready is not { Task.IsCompleted: false })
            {
                _ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            }

            return _ready.Task;
        }
    }

    /// <summary>Writes the waiting events up to a revision.</summary>
    /// <exception cref="KvException">The connection has missed events.</exception>
    public void Send(JuteWriter output, long through)
    {
        lock (_gate)
        {
            if (_failure != KvErrorCode.None)
            {
                throw new KvException(_failure);
            }

            while (_events.TryPeek(out var next) && next.Revision <= through)
            {
                output.Event(next.Change, next.Path, next.Revision);
                _bytes -= Size(_events.Dequeue().Path);
            }
        }
    }

    private static int Size(string path) => 64 + (2 * path.Length);

    private void Hold(string path)
    {
        if ((_bytes += Size(path)) > MaxBytes)
        {
            Fail(KvErrorCode.Overloaded);
        }
    }
}
