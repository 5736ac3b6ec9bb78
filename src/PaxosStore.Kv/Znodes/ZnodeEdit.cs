using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>
/// Stages a request's znode changes, which are then committed at one revision or discarded. Reads see the staged
/// changes. Unlike <see cref="Edit"/>, it writes every step in order, because each step produces a watch event.
/// </summary>
internal sealed class ZnodeEdit
{
    // Limits a dry run, which only finds out whether a request would fail. A request that stages more bytes than this
    // ends the dry run, and goes through the log instead.
    private const long MaxEvaluatedBytes = 4 << 20;

    /// <summary>
    /// How long a container or an expired TTL node is kept after its last child is deleted. The delay lets client
    /// recipes reuse the znode.
    /// </summary>
    private static readonly TimeSpan Linger = TimeSpan.FromSeconds(Costs.ZnodeLingerSeconds);

    private readonly KvState? _state;
    private readonly WorkBudget _budget;
    private readonly Authorizer _caller;
    private readonly long _wallClockUnixMs;
    private readonly Dictionary<string, Znode?> _seen = [];
    private readonly List<Action> _steps = [];
    private MvccReader _stored;
    private SortedDictionary<string, byte[]>? _usages;
    private int _leasesGenerated;

    /// <summary>Creates an edit that can be committed.</summary>
    public ZnodeEdit(KvState state, Caller? caller = null)
    {
        _state = state;
        _stored = state.Store.Reader;
        _budget = state.Budget;
        _caller = state.AuthorizerFor(caller);
        _wallClockUnixMs = state.Store.WallClockUnixMs;
    }

    /// <summary>Creates an edit that only finds out whether a request would fail.</summary>
    public ZnodeEdit(KvView view, Caller? caller)
    {
        _stored = view.Reader;
        _budget = new WorkBudget();
        _budget.Reset(MaxEvaluatedBytes);
        _caller = new Authorizer(view.Auth, view.Leases, caller);
        _wallClockUnixMs = view.WallClockUnixMs;
    }

    /// <summary>
    /// Gets whether a multi has exhausted its work budget and must stop, to avoid stalling all members. Even a small
    /// operation can copy a long ACL or count a subtree.
    /// </summary>
    public bool IsTooCostly => _budget.IsExhausted;

    /// <summary>Gets whether a commit would write anything.</summary>
    public bool HasChanges => _steps.Count > 0;

    /// <summary>The revision at which the changes will be written.</summary>
    public long Zxid => Math.Max(_stored.Revision + 1, MinZxid);

    /// <summary>Gets or sets the lowest revision for the changes. The store skips the revisions before it.</summary>
    public long MinZxid { get; set; }

    /// <summary>Gets whether the caller has the root role, or authentication is disabled.</summary>
    public bool IsRoot => _caller.IsRoot;

    private KvState State => _state ?? throw new InvalidOperationException("A write must go through the log.");

    private MvccStore Store => State.Store;

    /// <summary>Gets the tree without the staged changes.</summary>
    private ZnodeTree Stored => new(_stored, Zxid);

    /// <summary>
    /// Expires a lease in one revision. A session lease deletes its ephemeral znodes. A timer lease deletes its znode
    /// if the znode has no children, and otherwise stays without a deadline; see <see cref="ReserveTimer"/>.
    /// </summary>
    public static void EndLease(KvState state, long id)
    {
        var edit = new ZnodeEdit(state);
        if (
            state.Rules.ReservesZnodeTimers
            && state.Store.Leases.Table[id].Keys.Min is [_, ZnodeKeys.Timers, ..] timer
            && edit.Find(ZnodeKeys.GetPath(timer)) is { Children.Count: > 0 }
        )
        {
            state.Store.Leases.Set(id, TimeSpan.MaxValue, state.LogTime, LeaseEnding.Znodes);
            return;
        }

        foreach (var key in state.Store.Leases.Remove(id)!.Keys)
        {
            var path = key[1] is ZnodeKeys.Sessions or ZnodeKeys.Owners or ZnodeKeys.Unadmitted
                ? null
                : ZnodeKeys.GetPath(key);
            if (path is not null && edit.Find(path) is { Children.Count: 0 })
            {
                edit.Delete(path);
            }
            else
            {
                edit._steps.Add(() => edit.Remove(key));
            }

            if (edit._seen.Count >= Costs.MaxStagedZnodes)
            {
                edit.WriteSteps();
                edit._seen.Clear();
                edit._stored = state.Store.Reader;
            }
        }

        edit.Commit();
    }

    /// <summary>Returns a znode, including staged changes, or null if it does not exist.</summary>
    public Znode? Find(string path)
    {
        if (!_seen.TryGetValue(path, out var node))
        {
            _stored.ChargeRecords(2);
            _budget.Charge(Costs.UnitsPerZnodeLookup);
            _budget.ChargeBytes(path.Length);
            node = Stored.Find(path);
            if (node is not null && _usages?.GetValueOrDefault(path) is { } usage)
            {
                node = node with { Data = usage };
            }

            _seen[path] = node;
        }

        return node;
    }

    /// <summary>
    /// Checks a znode's ACL. Charges its bytes, and the comparison of each further entry with each identity.
    /// </summary>
    public bool Allows(Znode node, ImmutableArray<AclId> ids, ZnodeRights rights)
    {
        var units = (node.Acl.Count - 1L) * (1 + (ids.Length / Costs.AclIdsPerUnit));
        _budget.Charge(units);
        _budget.ChargeBytes(node.Acl.Bytes.Length);
        _stored.ChargeVisits(units);
        return node.Acl.Allows(ids, rights);
    }

    /// <summary>Charges the decoding of a znode's ACL.</summary>
    public void ChargeEntries(Znode? node) => _budget.Charge(node?.Acl.Count ?? 0);

    /// <summary>Adds a znode whose parent exists.</summary>
    public Znode Create(string path, Znode node)
    {
        node = node with { Czxid = Zxid, Mzxid = Zxid, Ctime = _wallClockUnixMs, Mtime = _wallClockUnixMs };
        Insert(path, node, created: 1);
        if (ZnodeQuota.CountedBy(path) is not { } counted)
        {
            return node;
        }

        _budget.Charge(Costs.RecountUnits + (Costs.RecountUnitsPerZnode * Stored.CountDescendants(counted)));
        SetUsage(path, ZnodeQuota.GetUsage(Stored, _seen, counted));
        return node;
    }

    /// <summary>Adds a znode as it is, and so many creations to the counter of its parent, which must exist.</summary>
    public void Insert(string path, Znode node, int created)
    {
        Put(path, node, ZnodeChange.Created);
        CountChildren(ZnodePaths.GetParent(path), created, added: 1);
        ZnodeQuota.Charge(this, path, 1, node.Length);
    }

    /// <summary>Sets the data of a znode that exists.</summary>
    public Znode SetData(string path, ReadOnlyMemory<byte>? data)
    {
        var before = Find(path)!;
        var node = before with { Data = data, Version = before.Version + 1, Mzxid = Zxid, Mtime = _wallClockUnixMs };
        Put(path, node, ZnodeChange.Data);
        ZnodeQuota.Charge(this, path, 0, node.Length - before.Length);
        return node;
    }

    /// <summary>Updates a quota's statistics znode. This fires no watch, so only the final value is written.</summary>
    public void SetUsage(string path, byte[] usage)
    {
        _seen[path] = Find(path)! with { Data = usage };
        (_usages ??= new(StringComparer.Ordinal))[path] = usage;
    }

    /// <summary>Writes the record of a znode. A change that fires watches also restarts the znode's TTL.</summary>
    public void Put(string path, Znode node, ZnodeChange change)
    {
        Stage(path, node);
        _seen[path] = node;
        _steps.Add(() =>
        {
            Write(path, node, change);
            if (node.TtlMs > 0 && change != ZnodeChange.None)
            {
                SetTimer(path, State.LogTime + TimeSpan.FromMilliseconds(node.TtlMs));
            }
        });
    }

    /// <summary>Lets the time of a TTL node end at a deadline, unless it ends earlier.</summary>
    public void ShortenTimer(string path, TimeSpan deadline) =>
        _steps.Add(() =>
        {
            // A timer that has no second left would count as endless in a backup.
            var end = deadline > State.LogTime ? deadline : State.LogTime + TimeSpan.FromTicks(1);
            if (end < FindTimer(path)?.Deadline)
            {
                SetTimer(path, end);
            }
        });

    /// <summary>Deletes a znode that exists and has no children.</summary>
    public void Delete(string path)
    {
        var node = Find(path)!;
        _seen[path] = null;
        _steps.Add(() =>
        {
            Remove(ZnodeKeys.Node(path));
            Remove(ZnodeKeys.Of(ZnodeKeys.Counters, path));
            if (Remove(ZnodeKeys.Of(ZnodeKeys.Timers, path)) is { } timer)
            {
                Store.Leases.Remove(timer.Lease);
            }
        });
        CountChildren(ZnodePaths.GetParent(path), created: 0, added: -1);
        ZnodeQuota.Charge(this, path, -1, -node.Length);
    }

    /// <summary>Writes all steps. The revision grows if there are any.</summary>
    public void Commit()
    {
        WriteSteps();
        foreach (var path in _usages?.Keys ?? Enumerable.Empty<string>())
        {
            if (Find(path) is { } stats)
            {
                Write(path, stats, ZnodeChange.None);
            }
        }

        Store.Commit();
    }

    /// <summary>Adjusts a znode's counters of created and current children.</summary>
    public void CountChildren(string path, int created, int added)
    {
        var parent = Find(path)!;
        var counters = new ChildCounters(parent.Children.Created + created, parent.Children.Count + added, Zxid);
        _seen[path] = parent with { Children = counters };
        _steps.Add(() =>
        {
            Store.Put(ZnodeKeys.Of(ZnodeKeys.Counters, path), counters.Encode(), 0, null);
            if (!parent.IsContainer && parent.TtlMs == 0)
            {
                return;
            }

            if (added > 0 && State.Rules.ReservesZnodeTimers)
            {
                ReserveTimer(path);
            }
            else if (counters.Count == 0 && (FindTimer(path)?.Deadline ?? TimeSpan.MaxValue) == TimeSpan.MaxValue)
            {
                SetTimer(path, State.LogTime + Linger);
            }
        });
    }

    private void WriteSteps()
    {
        Store.Begin(MinZxid);
        _steps.ForEach(static step => step());
        _steps.Clear();
    }

    /// <summary>Counts what a staged znode keeps in memory. Its data is shared until the commit copies it.</summary>
    private void Stage(string path, Znode node)
    {
        var aclBytes = node.Acl.Bytes.Length;
        var bytes = Costs.VersionBytes + path.Length + aclBytes;
        _budget.ChargeBytes(aclBytes);
        _budget.Stage(bytes);
        _stored.Budget?.Charge(bytes, 0);
    }

    private void Write(string path, Znode node, ZnodeChange change) =>
        Store.Put(ZnodeKeys.Node(path), node.Encode(change), node.Owner, null);

    private KeyVersion? Remove(byte[] key)
    {
        var live = Store.Find(key);
        if (live is not null)
        {
            Store.Delete(live);
        }

        return live;
    }

    private KeyLease? FindTimer(string path) =>
        Store.Find(ZnodeKeys.Of(ZnodeKeys.Timers, path)) is { } timer ? Store.Leases.Table[timer.Lease] : null;

    /// <summary>Gives a znode that gets a child a timer without a deadline, unless it has a timer.</summary>
    /// <remarks>
    /// No limit may refuse a delete, so the create must pay for the timer. If the delete of the last child added it:
    /// <list type="number">
    /// <item>An application fills its quota with containers that have one small child each.</item>
    /// <item>It deletes the children. Each timer takes several times the memory of a packed child.</item>
    /// <item>The application now holds twice its quota, and the store is too full for the elections of others.</item>
    /// </list>
    /// </remarks>
    private void ReserveTimer(string path)
    {
        if (FindTimer(path) is null)
        {
            SetTimer(path, TimeSpan.MaxValue);
        }
    }

    private void SetTimer(string path, TimeSpan deadline)
    {
        var existing = FindTimer(path);
        var lease = existing?.Id ?? State.GenerateLeaseId((int)Zxid + _leasesGenerated++);
        Store.Leases.Set(lease, deadline, State.LogTime, LeaseEnding.Znodes);
        if (existing is null)
        {
            Store.Put(ZnodeKeys.Of(ZnodeKeys.Timers, path), default, lease, null);
        }
    }
}
