using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>The watched paths and pending events of one connection in the <see cref="WatchTable"/>.</summary>
internal sealed class Watcher(long sessionId, ClientIdentity identity, MemoryHolder memory)
{
    // A watched path has an entry here, and a dictionary of its own in the table.
    private const int PathBytes = 384;
    private const int EventBytes = 128;
    private const int MinTrimmedCapacity = 64;

    private readonly Lock _gate = new();
    private readonly HashSet<string> _paths = [];
    private readonly Queue<ZnodeEvent> _events = new();
    private TaskCompletionSource? _ready;
    private KvErrorCode _failure;

    public long SessionId => sessionId;

    /// <summary>Gets the watched paths, which change only under the watch table's lock.</summary>
    public IReadOnlyCollection<string> Paths => _paths;

    /// <exception cref="KvException">The member has no memory for the watch.</exception>
    public void AddPath(string path)
    {
        if (!memory.TryCharge(GetSize(PathBytes, path)))
        {
            throw new KvException(KvErrorCode.Overloaded);
        }

        _paths.Add(path);
    }

    public void RemovePath(string path)
    {
        _paths.Remove(path);
        if (IsOversized(_paths.Count, _paths.Capacity))
        {
            _paths.TrimExcess();
        }

        memory.Release(GetSize(PathBytes, path));
    }

    /// <summary>Queues an event if the connection may read its znode.</summary>
    public void Enqueue(in ZnodeEvent znodeEvent)
    {
        if (!znodeEvent.Acl.Allows(identity.Ids, ZnodeRights.Read))
        {
            return;
        }

        lock (_gate)
        {
            if (_failure != KvErrorCode.None)
            {
                return;
            }

            if (!memory.TryCharge(GetSize(EventBytes, znodeEvent.Path)))
            {
                Fail(KvErrorCode.Overloaded);
                return;
            }

            _events.Enqueue(znodeEvent with { Acl = [] });
            _ready?.TrySetResult();
        }
    }

    /// <summary>
    /// Closes the connection because it would miss events. The client then reconnects and resynchronizes.
    /// </summary>
    public void Fail(KvErrorCode reason)
    {
        lock (_gate)
        {
            _failure = reason;
            _ready?.TrySetResult();
        }
    }

    /// <summary>Completes when <see cref="Send"/> has an event or a failure to report.</summary>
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

    /// <summary>Writes the pending events up to a revision.</summary>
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
                memory.Release(GetSize(EventBytes, _events.Dequeue().Path));
            }

            if (IsOversized(_events.Count, _events.Capacity))
            {
                _events.TrimExcess();
            }
        }
    }

    /// <summary>Only the elements of a collection are charged, so it must not keep its largest size.</summary>
    public static bool IsOversized(int count, int capacity) => capacity > MinTrimmedCapacity && count < capacity / 4;

    private static long GetSize(int overhead, string path) => overhead + (2L * path.Length);
}
