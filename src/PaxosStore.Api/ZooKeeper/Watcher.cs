using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>The watched paths and pending events of one connection in the <see cref="WatchTable"/>.</summary>
internal sealed class Watcher(long sessionId, ClientIdentity identity)
{
    /// <summary>The maximum total memory of a connection's watches and pending events.</summary>
    private const long MaxBytes = 128 << 20;

    private readonly Lock _gate = new();
    private readonly HashSet<string> _paths = [];
    private readonly Queue<ZnodeEvent> _events = new();
    private TaskCompletionSource? _ready;
    private KvErrorCode _failure;
    private long _bytes;

    public long SessionId => sessionId;

    /// <summary>Gets the watched paths, which change only under the watch table's lock.</summary>
    public IReadOnlyCollection<string> Paths => _paths;

    public void AddPath(string path)
    {
        lock (_gate)
        {
            if (_paths.Add(path))
            {
                ChargeMemory(path);
            }
        }
    }

    public void RemovePath(string path)
    {
        lock (_gate)
        {
            if (_paths.Remove(path))
            {
                _bytes -= GetSize(path);
            }
        }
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

            _events.Enqueue(znodeEvent with { Acl = [] });
            ChargeMemory(znodeEvent.Path);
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
                _bytes -= GetSize(_events.Dequeue().Path);
            }
        }
    }

    private static int GetSize(string path) => 64 + (2 * path.Length);

    private void ChargeMemory(string path)
    {
        if ((_bytes += GetSize(path)) > MaxBytes)
        {
            Fail(KvErrorCode.Overloaded);
        }
    }
}
