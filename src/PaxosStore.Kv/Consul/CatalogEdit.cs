using System.Buffers.Binary;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// Stages one command's changes to nodes, services and checks, including cascading effects: a critical check
/// invalidates its <see cref="Sessions"/>, which release their locks. All changes are committed atomically at one
/// revision, with their <see cref="Timers"/> and <see cref="Markers"/>.
/// </summary>
internal sealed class CatalogEdit
{
    private readonly KvState? _state;
    private readonly WorkBudget _budget;
    private readonly MvccReader _reader;
    private long _resultCopyBytes;
    private bool _isIncomplete;
    private bool _isNodeFull;
    private (long Count, long MemoryBytes) _deleted;

    public CatalogEdit(KvState state)
        : this(state.Store.Reader, state.Auth.Apis, state.Budget) => _state = state;

    /// <summary>Creates a read-only edit.</summary>
    public CatalogEdit(KvView view)
        : this(view.Reader, view.Auth.Apis, new WorkBudget()) { }

    public CatalogEdit(MvccReader reader, ApiSettings apis, WorkBudget budget)
    {
        _budget = budget;
        _reader = reader;
        Apis = apis;
        Keys = new Edit(reader, budget);
        Records = new DecodedRecords(budget);
        Markers = new CatalogMarkers(this);
        Timers = new CatalogTimers(this);
        Sessions = new CatalogSessions(this);
    }

    public Edit Keys { get; }

    public DecodedRecords Records { get; }

    public CatalogMarkers Markers { get; }

    public CatalogTimers Timers { get; }

    public CatalogSessions Sessions { get; }

    public ApiSettings Apis { get; }

    public KvState State => _state ?? throw new InvalidOperationException("A write must go through the log.");

    /// <summary>Whether the store has space for new versions of records that do not grow.</summary>
    public bool AllowsRewrite => _state is not { Quota.AllowsRewrite: false };

    private LevelRules Rules => _state?.Rules ?? LevelRules.Today;

    /// <summary>
    /// Checks the work budget before another step. After it returns false, the edit is incomplete and
    /// <see cref="Validate"/> rejects it.
    /// </summary>
    public bool TryContinue()
    {
        _isIncomplete |= _budget.IsExhausted;
        return !_isIncomplete;
    }

    /// <summary>Returns why the staged changes must not be committed, or <see cref="KvErrorCode.None"/>.</summary>
    public KvErrorCode Validate() =>
        _isIncomplete ? KvErrorCode.TooCostly
        : _isNodeFull ? KvErrorCode.NodeFull
        : KvErrorCode.None;

    /// <summary>Returns whether a node has an agent, and had more services and checks before this edit.</summary>
    /// <remarks>
    /// An agent gets all entries of its node in one reply. If they had no limit:
    /// <list type="number">
    /// <item>A token that may write one service puts many large instances of it on another host's node.</item>
    /// <item>The member lacks the memory for that reply, so the agent neither sees nor removes them.</item>
    /// <item>Nor can it report results, so its failed services stay healthy in the catalog.</item>
    /// </list>
    /// </remarks>
    public bool IsAgentNodeAbove(string node, long bytes)
    {
        return Measure(CatalogKeys.Services) + Measure(CatalogKeys.Checks) > bytes && FindAgentLease(node) is not null;

        long Measure(byte table) => KeyTree.Measure(_reader.Root, KeyRange.Prefix(CatalogKeys.Of(table, node))).Bytes;
    }

    /// <summary>Deletes the keys with a prefix, or makes the edit incomplete if they are too many.</summary>
    public void DeleteTree(byte[] prefix)
    {
        if (_state?.Quota.TryAddDelete(KeyRange.Prefix(prefix), ref _deleted) == false)
        {
            _isIncomplete = true;
            return;
        }

        Keys.KeysUnder(prefix).ForEach(Keys.Delete);
    }

    /// <summary>
    /// Returns the keys with a prefix for a result, or makes the edit incomplete if every member would have to copy too
    /// many of them. A read has its own budget instead.
    /// </summary>
    public List<byte[]> ListTree(byte[] prefix)
    {
        if (_state is null)
        {
            return Keys.KeysUnder(prefix);
        }

        var count = _reader.CountUnder(prefix);
        _resultCopyBytes += _reader.MeasureCopies(KeyRange.Prefix(prefix), count);
        _isIncomplete |= count > Costs.MaxResultRecords || _resultCopyBytes > Costs.MaxResultCopyBytes;
        return _isIncomplete ? [] : Keys.KeysUnder(prefix);
    }

    /// <summary>Charges a record of the reply, because the member builds a reply in memory.</summary>
    /// <param name="bytes">Its size.</param>
    /// <param name="copyBytes">The memory of its value, which it does not share if its key was packed.</param>
    public void ChargeReply(long bytes, long copyBytes = 0)
    {
        _reader.Budget?.Charge(copyBytes, scannedBytes: 0);
        _budget.ChargeBytes(bytes);
        _reader.ChargeRecords(1, bytes);
    }

    /// <summary>Returns whether a result of so many records is allowed. A read has its own budget instead.</summary>
    public bool AllowsResult(int records) => _state is null || records <= Costs.MaxResultRecords;

    public CatalogNode? Node(string name) => Find(CatalogKeys.Of(CatalogKeys.Nodes, name), CatalogNode.Read);

    public CatalogService? Service(string node, string id) =>
        Find(CatalogKeys.Of(CatalogKeys.Services, node, id), CatalogService.Read);

    public CatalogCheck? Check(string node, string id) =>
        Find(CatalogKeys.Of(CatalogKeys.Checks, node, id), CatalogCheck.Read);

    public PreparedQuery? Query(string id) => Find(CatalogKeys.Of(CatalogKeys.Queries, id), PreparedQuery.Read);

    public CatalogSession? Session(long id) => Find(CatalogKeys.Session(id), CatalogSession.Read);

    /// <summary>Writes all staged changes.</summary>
    public void Commit()
    {
        Markers.Stage();
        Timers.Commit();
        Keys.Commit(State.Store);
    }

    // Nodes and services.

    /// <summary>Returns the node of another name that has this node's ID, or null. A registration renames it.</summary>
    public CatalogNode? FindRenamed(CatalogNode node)
    {
        var prefix = CatalogKeys.Of(CatalogKeys.NodeIds, node.Id);
        return Keys.KeysUnder(prefix)
            .Select(key => Find(CatalogKeys.FromIndexKey(key, prefix, CatalogKeys.Nodes), CatalogNode.Read)!)
            .FirstOrDefault(other => !IsSame(other.Name, node.Name));
    }

    /// <summary>
    /// Returns whether the name belongs to a node with another ID and a live agent. As in Consul, a registration cannot
    /// take such a name.
    /// </summary>
    public bool IsNameReserved(CatalogNode node) =>
        node.Id.Length > 0
        && Node(node.Name) is { } holder
        && !IsSame(holder.Id, node.Id)
        && (holder.Id.Length > 0 || FindRenamed(node) is not null)
        && Check(holder.Name, CatalogCheck.NodeAlive) is { Status: not CheckStatus.Critical };

    /// <summary>Adds or updates a node. As in Consul, a rename removes the services of the old name.</summary>
    public void Put(CatalogNode node)
    {
        if (FindRenamed(node) is { } renamed)
        {
            RemoveNode(renamed.Name);
        }

        var before = Node(node.Name);
        var record = CatalogKeys.Of(CatalogKeys.Nodes, node.Name);
        if (!Write(record, node.Write))
        {
            return;
        }

        // A reserved session brings its implied node even into a full store. That node must not stay for free.
        if (before is { IsImplied: true } && !node.IsImplied)
        {
            _state?.Store.CountAdded(record, Footprint.InMemory(Costs.VersionBytes));
        }

        ReplaceIndex(before?.IndexKeys ?? [], node.IndexKeys);
        Markers.MarkNode(node.Name);
        foreach (var service in ServicesOf(node.Name))
        {
            Markers.MarkInstance(service);
        }
    }

    /// <summary>Adds or updates a service. Its node must exist.</summary>
    public void Put(CatalogService service)
    {
        var before = Service(service.Node, service.Id);
        if (!Write(CatalogKeys.Of(CatalogKeys.Services, service.Node, service.Id), service.Write))
        {
            return;
        }

        _isNodeFull |= IsAgentNodeAbove(service.Node, Costs.MaxAgentNodeBytes);
        if (before is not null && !IsSame(before.Name, service.Name))
        {
            RemoveInstance(before);
        }

        Keys.Put(CatalogKeys.Of(CatalogKeys.Instances, service.Name, service.Node, service.Id), default);
        Markers.MarkInstance(service);
        foreach (var check in ChecksOf(service.Node, service.Id).Where(check => check.ServiceName != service.Name))
        {
            if (!TryContinue())
            {
                return;
            }

            Rename(check with { ServiceName = service.Name });
        }
    }

    public void Remove(PreparedQuery query)
    {
        Keys.Delete(query.Key);
        Keys.Delete(query.NameKey);
        Markers.Mark(CatalogTopic.Queries);
    }

    public void RemoveNode(string name)
    {
        if (Node(name) is not { } node)
        {
            return;
        }

        foreach (var id in ServicesOf(name).Select(service => service.Id).ToArray())
        {
            RemoveService(name, id);
        }

        foreach (var id in ChecksOf(name).Select(check => check.Id).ToArray())
        {
            RemoveCheck(name, id);
        }

        Sessions.EndBound(CatalogKeys.Of(CatalogKeys.Bindings, name));
        Keys.Delete(CatalogKeys.Of(CatalogKeys.Nodes, node.Name));
        Array.ForEach(node.IndexKeys, Keys.Delete);
        Markers.MarkNode(name);
    }

    public void RemoveService(string node, string id)
    {
        if (Service(node, id) is not { } service)
        {
            return;
        }

        foreach (var checkId in ChecksOf(node, id).Select(check => check.Id).ToArray())
        {
            RemoveCheck(node, checkId);
        }

        Keys.Delete(CatalogKeys.Of(CatalogKeys.Services, node, id));
        RemoveInstance(service);
        RemoveIfUnused(node);
    }

    public IEnumerable<CatalogService> ServicesOf(string node) =>
        All(CatalogKeys.Of(CatalogKeys.Services, node), CatalogService.Read);

    // Checks.

    public IEnumerable<CatalogCheck> ChecksOf(string node) =>
        All(CatalogKeys.Of(CatalogKeys.Checks, node), CatalogCheck.Read);

    /// <summary>Checks of one service.</summary>
    public IEnumerable<CatalogCheck> ChecksOf(string node, string service)
    {
        var prefix = CatalogKeys.Of(CatalogKeys.ServiceChecks, node, service);
        return Keys.KeysUnder(prefix)
            .Select(key => Find(CatalogKeys.FromIndexKey(key, prefix, CatalogKeys.Checks, node), CatalogCheck.Read)!);
    }

    /// <summary>Like <see cref="Put(CatalogCheck)"/>, for a registration, which a full node refuses.</summary>
    public void Register(CatalogCheck check)
    {
        // An agent needs its lease in order to clean up its node, and a maintenance takes traffic away.
        var isExempt = check.IsAgentLease() || check == Check(check.Node, check.Id);
        var extraBytes = check.Kind == CheckKind.Maintenance ? Costs.MaxAgentNodeBytes / Costs.PartDivisor : 0;
        _isNodeFull |= !isExempt && IsAgentNodeAbove(check.Node, Costs.MaxAgentNodeBytes + extraBytes);
        Put(check);
    }

    /// <summary>Replaces the keys of an index.</summary>
    public void ReplaceIndex(IEnumerable<byte[]> before, IEnumerable<byte[]> after)
    {
        foreach (var key in Rules.KeepsIndexKeys ? [] : before)
        {
            Keys.Delete(key);
        }

        Keys.ReplaceIndex(before, after);
    }

    /// <summary>Adds or updates a check and restarts its TTL. Its node and service must exist.</summary>
    public void Put(CatalogCheck check)
    {
        var key = CatalogKeys.Of(CatalogKeys.Checks, check.Node, check.Id);
        var before = Check(check.Node, check.Id);
        var lease = Keys.Find(key)?.Lease ?? 0;
        var isCriticalNode = check is { Status: CheckStatus.Critical, ServiceId: "" };
        var limit = isCriticalNode && !Rules.LimitsCriticalNodeChecks ? default : LimitOf(check);
        var staysCritical = check.Status == CheckStatus.Critical && before?.Status == CheckStatus.Critical;
        if (limit <= TimeSpan.Zero)
        {
            Timers.Stop(lease);
            lease = 0;
        }
        else if (lease == 0 || !staysCritical || LimitOf(before!) != limit)
        {
            if (lease == 0)
            {
                lease = Timers.NewLease();
            }

            Timers.Restart(lease, limit);
        }

        if (!Write(key, check.Write, lease))
        {
            return;
        }

        if (before?.Definition != check.Definition)
        {
            SetSuspicion(check, runner: 0);
        }

        if (before is not null && !IsSame(before.ServiceId, check.ServiceId))
        {
            Keys.Delete(CatalogKeys.Of(CatalogKeys.ServiceChecks, before.Node, before.ServiceId, before.Id));
        }

        Keys.Put(CatalogKeys.Of(CatalogKeys.ServiceChecks, check.Node, check.ServiceId, check.Id), default);
        Markers.MarkChecks(check);
        if (before is not null)
        {
            Markers.MarkChecks(before);
        }

        if (check.Status == CheckStatus.Critical && !staysCritical)
        {
            Sessions.EndBound(CatalogKeys.Of(CatalogKeys.Bindings, check.Node, check.Id));
        }
    }

    /// <summary>Updates the service name of a check without restarting its TTL.</summary>
    private void Rename(CatalogCheck check)
    {
        var key = CatalogKeys.Of(CatalogKeys.Checks, check.Node, check.Id);
        Write(key, check.Write, Keys.Find(key)!.Value.Lease);
        Markers.MarkChecks(check);
    }

    /// <summary>
    /// Returns how long a check may stay in its current status, or zero for no limit. A critical check can deregister a
    /// service, but only an agent's lease can deregister a node.
    /// </summary>
    public static TimeSpan LimitOf(CatalogCheck check) =>
        check switch
        {
            { Status: not CheckStatus.Critical } => check.Ttl,
            { ServiceId.Length: > 0 } => check.DeregisterAfter,
            _ when check.IsAgentLease() => check.DeregisterAfter,
            _ => TimeSpan.Zero,
        };

    public void RemoveCheck(string node, string id)
    {
        if (Check(node, id) is not { } check)
        {
            return;
        }

        var key = CatalogKeys.Of(CatalogKeys.Checks, node, id);
        Timers.Stop(Keys.Find(key)!.Value.Lease);
        SetSuspicion(check, runner: 0);
        Keys.Delete(key);
        Keys.Delete(CatalogKeys.Of(CatalogKeys.ServiceChecks, node, check.ServiceId, id));
        Markers.MarkChecks(check);
        Sessions.EndBound(CatalogKeys.Of(CatalogKeys.Bindings, node, id));
        RemoveIfUnused(node);
    }

    /// <summary>Registers or renews a check runner. A renewal does not change any key.</summary>
    public void RenewRunner(ulong member, TimeSpan lifetime)
    {
        var key = CatalogKeys.Runner(member);
        var lease = Keys.Find(key)?.Lease ?? Timers.NewLease();
        Timers.Restart(lease, lifetime);
        Keys.Put(key, new KeyContent(default, lease));
    }

    /// <summary>Records the runner that suspects a check of being critical. Runner 0 clears the suspicion.</summary>
    public void SetSuspicion(CatalogCheck check, ulong runner)
    {
        var key = CatalogKeys.Of(CatalogKeys.Suspicions, check.Node, check.Id);
        if (runner == 0)
        {
            Keys.Delete(key);
        }
        else
        {
            Keys.Put(key, new KeyContent(Number((long)runner)));
        }
    }

    /// <summary>Stores an event, and evicts the oldest events if the limit is exceeded.</summary>
    public void Add(CatalogEvent userEvent)
    {
        var known = Keys.KeysUnder(CatalogKeys.Of(CatalogKeys.Events));
        foreach (var old in known.Take(known.Count + 1 - Costs.MaxEvents))
        {
            Keys.Delete(old);
        }

        Write(CatalogKeys.Event(Keys.Revision), userEvent.Write);
        Markers.Mark(CatalogTopic.Events);
    }

    /// <summary>Returns the check that the node's agent renews, or null.</summary>
    public CatalogCheck? FindAgentLease(string node) =>
        Rules.HasAgentLeases && Check(node, CatalogCheck.NodeAlive) is { } check && check.IsAgentLease() ? check : null;

    // Helpers.

    /// <summary>Removes an implicitly created node that has no services, checks or sessions left.</summary>
    public void RemoveIfUnused(string node)
    {
        if (Node(node) is not { IsImplied: true })
        {
            return;
        }

        byte[] tables = [CatalogKeys.Services, CatalogKeys.Checks, CatalogKeys.Bindings];
        if (tables.All(table => Keys.IsEmptyUnder(CatalogKeys.Of(table, node))))
        {
            RemoveNode(node);
        }
    }

    private void RemoveInstance(CatalogService service)
    {
        Keys.Delete(CatalogKeys.Of(CatalogKeys.Instances, service.Name, service.Node, service.Id));
        Markers.MarkInstance(service);
    }

    /// <summary>
    /// Compares names by their encoded keys. Any other comparison could leave dangling index entries.
    /// </summary>
    public static bool IsSame(string name, string other) =>
        CatalogKeys.Of(0, name).AsSpan().SequenceEqual(CatalogKeys.Of(0, other));

    public static byte[] Number(long value)
    {
        var bytes = new byte[8];
        BinaryPrimitives.WriteInt64BigEndian(bytes, value);
        return bytes;
    }

    /// <summary>Stages a record, and returns whether it differs from the current record.</summary>
    public bool Write(byte[] key, Action<ByteWriter> write, long lease = 0)
    {
        var writer = new ByteWriter(256);
        write(writer);
        _budget.ChargeBytes(writer.Written.Length);
        _budget.Record(writer.Items);

        // A restore refuses a record with a longer list. If a command could write one, every later backup would fail to
        // restore.
        _isIncomplete |= writer.LongestList > RestoreOffer.MaxItems;
        var content = new KeyContent(writer.Written.ToArray(), lease);
        if (Keys.Has(key, content))
        {
            return false;
        }

        Keys.Put(key, content);
        return true;
    }

    public T? Find<T>(byte[] key, ByteReader.Item<T> read)
        where T : class => Keys.Find(key) is { } content ? Records.Read(key, content, read) : null;

    public IEnumerable<T> All<T>(byte[] prefix, ByteReader.Item<T> read) =>
        Keys.KeysUnder(prefix).Select(key => Records.Read(key, Keys.Find(key)!.Value, read));
}
