using System.Collections.Immutable;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using Tree = System.Collections.Immutable.ImmutableSortedDictionary<string, PaxosStore.Simulator.FullSystem.ModelZnode>;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>A znode in the model.</summary>
internal sealed record ModelZnode(string? Data, ImmutableArray<AclEntry> Acl, ZnodeStat Stat)
{
    /// <summary>Gets the total number of children ever created.</summary>
    public int Created { get; init; }

    public bool IsContainer { get; init; }

    public TimeSpan? Ttl { get; init; }

    /// <summary>Gets the log time at which the znode is deleted if it has no children.</summary>
    public TimeSpan? Until { get; init; }
}

/// <summary>
/// ZooKeeper's tree and sessions in the model, without quotas. It follows the behaviour of ZooKeeper 3.8 and shares
/// only the records of commands and replies with the store.
/// </summary>
internal sealed class ModelZnodes(ModelKeys keys)
{
    private static readonly TimeSpan Sweep = TimeSpan.FromSeconds(60);

    private static readonly Tree Fresh = ImmutableSortedDictionary
        .Create<string, ModelZnode>(StringComparer.Ordinal)
        .Add("/", new("", ModelAcl.World(ZnodeRights.All), new ZnodeStat { Cversion = -1, NumChildren = 1 }))
        .Add("/zookeeper", new("", ModelAcl.World(ZnodeRights.All), new ZnodeStat { Cversion = -2, NumChildren = 2 }))
        .Add("/zookeeper/quota", new("", ModelAcl.World(ZnodeRights.All), default))
        .Add("/zookeeper/config", new("", ModelAcl.World(ZnodeRights.Read), new ZnodeStat { Aversion = -1 }));

    private readonly SortedDictionary<long, (string Secret, long Epoch, TimeSpan Until)> _sessions = [];
    private TimeSpan _time;
    private long _wallClock;

    public Tree Nodes { get; private set; } = Fresh;

    /// <summary>Gets all events, in order.</summary>
    public List<ZnodeEvent> Events { get; } = [];

    public IEnumerable<long> Sessions => _sessions.Keys;

    /// <summary>
    /// IDs of the leases that the store has chosen for containers and TTL nodes. They decide the order at equal
    /// deadlines.
    /// </summary>
    public Dictionary<string, long> ChosenIds { get; set; } = [];

    public IEnumerable<ModelTimer> Timers =>
        Nodes
            .Where(n => n.Value.Until is not null)
            .Select(n => new ModelTimer(n.Value.Until!.Value, ChosenIds.GetValueOrDefault(n.Key), () => Expire(n.Key)))
            .Concat(_sessions.Select(s => new ModelTimer(s.Value.Until, s.Key, () => EndSession(s.Key))));

    private long Zxid => keys.Revision + 1;

    public static string Parent(string path) => path.LastIndexOf('/') <= 0 ? "/" : path[..path.LastIndexOf('/')];

    public IEnumerable<string> Ephemerals(long session) =>
        Nodes.Where(n => n.Value.Stat.EphemeralOwner == session).Select(n => n.Key);

    public void SetClocks(TimeSpan logTime, long wallClock)
    {
        _time = logTime;
        _wallClock = wallClock;
    }

    public string Run(KvCommand command, Func<long> chosenId)
    {
        switch (command)
        {
            case ZnodeConnectCommand { Id: 0 } c:
                return chosenId() is > 0 and var id && !_sessions.ContainsKey(id) ? Connect(id, c) : "a free id";
            case ZnodeConnectCommand c
                when _sessions.TryGetValue(c.Id, out var session) && session.Secret == ReplyText.Text(c.Secret):
                return Connect(c.Id, c);
            case ZnodeRenewCommand c when Holds(c.Session):
                _sessions[c.Session.Id] = _sessions[c.Session.Id] with
                {
                    Until = _time + TimeSpan.FromMilliseconds(c.LifetimeMs),
                };
                return ReplyText.Done;
            case ZnodeCloseCommand c when Holds(c.Session):
                EndSession(c.Session.Id);
                return ReplyText.Done;
            case ZnodeWriteCommand c when Holds(c.Session):
                return ReplyText.Znodes(ApplyMulti(c));
            default:
                return ReplyText.Refused(KvErrorCode.SessionNotFound);
        }
    }

    // Sessions and time.

    private bool Holds(ZnodeSession held) =>
        _sessions.TryGetValue(held.Id, out var session) && session.Epoch == held.Epoch;

    private string Connect(long id, ZnodeConnectCommand c)
    {
        keys.Advance();
        _sessions[id] = (ReplyText.Text(c.Secret), keys.Revision, _time + TimeSpan.FromMilliseconds(c.LifetimeMs));
        return ReplyText.Connected(id, keys.Revision);
    }

    private void EndSession(long session)
    {
        // ZooKeeper promises no order here, but all nodes must have the same: by parent, then by name.
        foreach (var path in Ephemerals(session).OrderBy(Parent, StringComparer.Ordinal))
        {
            Remove(path);
        }

        _sessions.Remove(session);
        keys.Advance();
    }

    private void Expire(string path)
    {
        if (Nodes[path].Stat.NumChildren == 0)
        {
            Remove(path);
            keys.Advance();
        }
        else
        {
            Nodes = Nodes.SetItem(path, Nodes[path] with { Until = null });
        }
    }

    // Writes.

    private List<ZnodeOutcome> ApplyMulti(ZnodeWriteCommand c)
    {
        var before = Nodes;
        var events = Events.Count;
        var outcomes = new List<ZnodeOutcome>();
        foreach (var op in c.Ops)
        {
            var outcome = op switch
            {
                ZnodeCreate create => Create(create, c),
                ZnodeDelete delete => new ZnodeOutcome(Delete(delete, c.Ids)),
                ZnodeSetData set => SetData(set, c.Ids),
                ZnodeSetAcl set => SetAcl(set, c.Ids),
                ZnodeRestore restore => new ZnodeOutcome(Restore(restore, c.Ids)),
                _ => new ZnodeOutcome(Validate(op.Path, c.Ids, ZnodeRights.Read, ((ZnodeCheck)op).Version)),
            };
            if (outcome.Error != ZnodeError.None)
            {
                Nodes = before;
                Events.RemoveRange(events, Events.Count - events);
                return [.. outcomes.Select(_ => new ZnodeOutcome(ZnodeError.None)), outcome];
            }

            outcomes.Add(outcome);
        }

        if (c.Ops.Any(op => op is not ZnodeCheck))
        {
            keys.Advance();
        }

        return outcomes;
    }

    private ZnodeOutcome Create(ZnodeCreate op, ZnodeWriteCommand c)
    {
        var flags = (int)op.Mode;
        if (flags is < 0 or > 6 || (flags >= 5 ? op.TtlMs is < 1 or >= 1L << 40 : op.TtlMs >= 0) || !Splits(op.Path))
        {
            return new(ZnodeError.BadArguments);
        }

        if (ModelAcl.Stored(op.Acl, c.Ids) is not { } acl)
        {
            return new(ZnodeError.InvalidAcl);
        }

        if (!Nodes.TryGetValue(Parent(op.Path), out var parent))
        {
            return new(ZnodeError.NoNode);
        }

        if (!ModelAcl.Grants(parent.Acl, c.Ids, ZnodeRights.Create))
        {
            return new(ZnodeError.NoAuth);
        }

        var path = flags is 2 or 3 or 6 ? $"{op.Path}{parent.Created:0000000000}" : op.Path;
        if (!IsWellFormed(path))
        {
            return new(ZnodeError.BadArguments);
        }

        if (Nodes.ContainsKey(path))
        {
            return new(ZnodeError.NodeExists);
        }

        if (parent.Stat.EphemeralOwner != 0)
        {
            return new(ZnodeError.NoChildrenForEphemerals);
        }

        var stat = new ZnodeStat(
            Zxid,
            Zxid,
            _wallClock,
            _wallClock,
            0,
            0,
            0,
            flags is 1 or 3 ? c.Session.Id : 0,
            op.Data?.Length ?? 0,
            0,
            Zxid
        );
        TimeSpan? ttl = flags >= 5 ? TimeSpan.FromMilliseconds(op.TtlMs) : null;
        Change(
            path,
            new ModelZnode(Text(op.Data), acl, stat)
            {
                IsContainer = flags == 4,
                Ttl = ttl,
                Until = _time + ttl,
            },
            ZnodeChange.Created
        );
        Change(Parent(path), WithChild(parent), ZnodeChange.Children);
        return new(ZnodeError.None, stat, path);
    }

    private ZnodeError Delete(ZnodeDelete op, ImmutableArray<AclId> ids)
    {
        if (!Splits(op.Path) || Fresh.ContainsKey(op.Path))
        {
            return ZnodeError.BadArguments;
        }

        if (!Nodes.TryGetValue(Parent(op.Path), out var parent))
        {
            return ZnodeError.NoNode;
        }

        if (!ModelAcl.Grants(parent.Acl, ids, ZnodeRights.Delete))
        {
            return ZnodeError.NoAuth;
        }

        if (!Nodes.TryGetValue(op.Path, out var node))
        {
            return ZnodeError.NoNode;
        }

        if (op.Version != -1 && op.Version != node.Stat.Version)
        {
            return ZnodeError.BadVersion;
        }

        if (node.Stat.NumChildren > 0)
        {
            return ZnodeError.NotEmpty;
        }

        Remove(op.Path);
        return ZnodeError.None;
    }

    private ZnodeOutcome SetData(ZnodeSetData op, ImmutableArray<AclId> ids)
    {
        if (Validate(op.Path, ids, ZnodeRights.Write, op.Version) is not ZnodeError.None and var error)
        {
            return new(error);
        }

        var node = Nodes[op.Path];
        var stat = node.Stat with
        {
            Mzxid = Zxid,
            Mtime = _wallClock,
            Version = node.Stat.Version + 1,
            DataLength = op.Data?.Length ?? 0,
        };
        Change(
            op.Path,
            node with
            {
                Data = Text(op.Data),
                Stat = stat,
                Until = (_time + node.Ttl) ?? node.Until,
            },
            ZnodeChange.Data
        );
        return new(ZnodeError.None, stat);
    }

    private ZnodeOutcome SetAcl(ZnodeSetAcl op, ImmutableArray<AclId> ids)
    {
        if (ModelAcl.Stored(op.Acl, ids) is not { } acl)
        {
            return new(IsWellFormed(op.Path) ? ZnodeError.InvalidAcl : ZnodeError.BadArguments);
        }

        if (Validate(op.Path, ids, ZnodeRights.Admin, op.Version) is not ZnodeError.None and var error)
        {
            return new(error);
        }

        var node = Nodes[op.Path];
        Nodes = Nodes.SetItem(
            op.Path,
            node with
            {
                Acl = acl,
                Stat = node.Stat with { Aversion = node.Stat.Aversion + 1 },
            }
        );
        return new(ZnodeError.None, Nodes[op.Path].Stat);
    }

    /// <summary>
    /// Applies a restore, which is specific to PaxosStore. Skipped sequence numbers count as children that were created
    /// and deleted.
    /// </summary>
    private ZnodeError Restore(ZnodeRestore op, ImmutableArray<AclId> ids)
    {
        if (Validate(op.Path, ids, ZnodeRights.Admin, -1) is not ZnodeError.None and var error)
        {
            return error;
        }

        var node = Nodes[op.Path];
        var was = op.Original;
        node = node with
        {
            Stat = node.Stat with
            {
                Czxid = was.Czxid,
                Mzxid = was.Mzxid,
                Aversion = was.Aversion,
                Ctime = was.Ctime,
                Mtime = was.Mtime,
                Version = Math.Max(node.Stat.Version, was.Version),
            },
        };
        var missing = ((was.Cversion + was.NumChildren) / 2) - node.Created;
        for (var i = 0; i < missing; i++)
        {
            node = WithoutChild(WithChild(node));
        }

        if (missing > 0)
        {
            Change(op.Path, node, ZnodeChange.Children);
        }
        else
        {
            Nodes = Nodes.SetItem(op.Path, node);
        }

        return ZnodeError.None;
    }

    private ZnodeError Validate(string path, ImmutableArray<AclId> ids, ZnodeRights right, int version)
    {
        if (!IsWellFormed(path))
        {
            return ZnodeError.BadArguments;
        }

        if (!Nodes.TryGetValue(path, out var node))
        {
            return ZnodeError.NoNode;
        }

        if (!ModelAcl.Grants(node.Acl, ids, right))
        {
            return ZnodeError.NoAuth;
        }

        return version == -1 || version == (right == ZnodeRights.Admin ? node.Stat.Aversion : node.Stat.Version)
            ? ZnodeError.None
            : ZnodeError.BadVersion;
    }

    private void Remove(string path)
    {
        Events.Add(new ZnodeEvent(Zxid, ZnodeChange.Deleted, path, PackedAcl.Of(Nodes[path].Acl)));
        Nodes = Nodes.Remove(path);
        Change(Parent(path), WithoutChild(Nodes[Parent(path)]), ZnodeChange.Children);
    }

    private ModelZnode WithChild(ModelZnode node) =>
        node with
        {
            Stat = Counted(node.Stat, +1),
            Created = node.Created + 1,
        };

    private ModelZnode WithoutChild(ModelZnode node)
    {
        var mayGo = node.Stat.NumChildren == 1 && (node.IsContainer || node.Ttl is not null);
        return node with { Stat = Counted(node.Stat, -1), Until = node.Until ?? (mayGo ? _time + Sweep : null) };
    }

    private ZnodeStat Counted(ZnodeStat stat, int more) =>
        stat with
        {
            Cversion = stat.Cversion + 1,
            NumChildren = stat.NumChildren + more,
            Pzxid = Zxid,
        };

    private void Change(string path, ModelZnode node, ZnodeChange change)
    {
        Nodes = Nodes.SetItem(path, node);
        Events.Add(new ZnodeEvent(Zxid, change, path, PackedAcl.Of(node.Acl)));
    }

    public static string? Text(ReadOnlyMemory<byte>? data) => data is { } bytes ? ReplyText.Text(bytes) : null;

    private static bool Splits(string path) => path.Contains('/') && !path.Contains('\0');

    private static bool IsWellFormed(string path) =>
        path == "/"
        || (
            path.Split('/') is ["", _, ..] names
            && !names.Skip(1).Any(n => n is "" or "." or "..")
            && !path.Any(c => char.IsControl(c) || c is (>= '\uD800' and <= '\uF8FF') or >= '\uFFF0')
        );
}
