using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>How the quota treats the bytes that a command writes. A command that writes none always passes.</summary>
internal enum QuotaRule
{
    /// <summary>
    /// The command's writes must stay within the limit of one command, and fit into the quota. Only a small write that
    /// creates nothing permanent may use the reserve.
    /// </summary>
    Limited,

    /// <summary>
    /// Like <see cref="Limited"/>, but permanent data may use the reserve too, and an operator's alarm does not refuse
    /// it. For example, a client must be able to sign in to a full store in order to delete data.
    /// </summary>
    Reserve,

    /// <summary>
    /// The command must always work, because it deletes or renews. Its writes must be linear in the data that it
    /// removes.
    /// </summary>
    Exempt,
}

/// <summary>
/// Enforces the cluster's two limits: the quota, which the disks bound, and the memory. Its decisions depend only on
/// the replicated state, so all members reject the same commands and compact the same revisions.
/// </summary>
internal readonly struct Quota(KvState state)
{
    /// <summary>The size of live keys, leases, users, roles and readable history.</summary>
    public Footprint Used => Live + History;

    /// <summary>The size that counts against the limits. With automatic compaction, history does not.</summary>
    public Footprint Charged => Live + (CompactsAutomatically ? default : state.Store.Superseded);

    /// <summary>
    /// The size of each table that evicts its oldest entries instead of refusing new ones: tokens, and the
    /// results that applications may ask for again.
    /// </summary>
    public long CacheBytes =>
        Math.Clamp(Limit.MemoryBytes / Costs.PartDivisor, Costs.MinCacheBytes, Costs.MaxCacheBytes);

    /// <summary>The space for ZooKeeper sessions. They need no credentials, so they must not fill the store.</summary>
    public long MaxSessionBytes => Math.Max(Limit.MemoryBytes / Costs.PartDivisor, Costs.MinCacheBytes);

    /// <summary>The bytes that one command may write. They all pass through memory.</summary>
    public long WriteLimitBytes =>
        Math.Clamp(Limit.MemoryBytes / Costs.PartDivisor, Costs.MinWriteLimitBytes, Costs.MaxWriteLimitBytes);

    /// <summary>
    /// The largest state that a restore may bring: whatever a store with these limits, or this store, can hold. It does
    /// not count against the limits while it arrives, because it uses the memory that each member reserves for a second
    /// copy of the state.
    /// </summary>
    public Footprint MaxRestore =>
        Footprint.Max(
            Live,
            Limit.Select(static limit =>
                limit + Math.Min(Math.Max(limit / Costs.PartDivisor, 2 * Costs.MinReserveBytes), long.MaxValue - limit)
            )
        );

    /// <summary>The most leases of etcd's API. They have no prefix, and any user may ask for them.</summary>
    public long MaxClientLeases =>
        Math.Max(Limit.MemoryBytes / Costs.LeaseShareDivisor / Costs.LeaseBytes, Costs.MinClientLeases);

    /// <summary>The most that Consul's catalog may take without the reserve. It has no prefix either.</summary>
    public long MaxCatalogBytes => Math.Max(Limit.MemoryBytes / Costs.CatalogShareDivisor, Costs.MinCatalogBytes);

    /// <summary>The part of the reserve that any small write may use.</summary>
    public Footprint CommonReserve => GetQuarters(1);

    /// <summary>Whether a check may store a new output, although the quota can't refuse its command.</summary>
    public bool AllowsCheckOutput => Excess.IsWithin(CommonReserve) && CatalogExcess.IsWithin(CommonReserve);

    /// <summary>Whether a command may write a new version of a record that does not grow.</summary>
    public bool AllowsRewrite => CompactsAutomatically || UsedReserve.IsWithin(Reserve);

    /// <summary>Whether an operator has raised the NOSPACE alarm. As in etcd, it refuses all new data.</summary>
    public bool IsClosed => state.Alarms.IsActive(AlarmKind.NoSpace);

    /// <summary>The error for a command that has taken the store beyond a limit.</summary>
    public KvErrorCode Error => Free.Bytes < 0 ? KvErrorCode.NoSpace : KvErrorCode.NoMemory;

    private Footprint Limit => state.Cluster.Settings.Limit;

    private bool CompactsAutomatically => state.Cluster.Settings.Retention.IsAutomatic;

    private Footprint Live =>
        state.Store.Data
        + Footprint.InMemory(((long)state.Store.Leases.Table.Count * Costs.LeaseBytes) + state.Auth.Bytes)
        + Footprint.InMemory(state.Store.Leases.PrepaidBytes);

    private Footprint History => state.Store.Superseded + Footprint.InMemory(state.Store.LastTombstoneBytes);

    private Footprint Free => Limit - Charged;

    private Footprint Excess => Charged - Limit;

    /// <summary>The part of <see cref="Excess"/> that the reserve counts; see <see cref="ExemptGrowth"/>.</summary>
    private Footprint UsedReserve => Excess - Footprint.InMemory(state.Store.TimerBytes);

    private Footprint CatalogExcess => Footprint.InMemory(state.Store.CatalogBytes - MaxCatalogBytes);

    private Footprint Reserve =>
        Limit.Select(static limit => Math.Max(limit / Costs.ReserveDivisor, Costs.MinReserveBytes));

    /// <summary>Returns whether the current caller may have so many more leases of etcd's API.</summary>
    /// <remarks>
    /// An import, a lowered limit or a few greedy callers can use up the share. Nobody could then elect a leader, so
    /// the first leases of each caller have a limit of their own, which only a crowd of callers can reach.
    /// </remarks>
    public bool AdmitsLeases(int count)
    {
        var leases = state.Store.Leases;
        var held = leases.Holdings.GetValueOrDefault(KeyLeases.OwnerOf(leases.Grantee));
        var beforeLast = count - 1;
        return Fairness.Admits(held.ClientLeases + beforeLast, MaxClientLeases - leases.ClientLeases - beforeLast)
            || (held.ClientLeases + count <= Costs.FirstLeases && leases.FirstLeases + count <= MaxClientLeases / 2);
    }

    /// <summary>Returns the reason to roll back a command that has just run, if there is one.</summary>
    /// <param name="command">The command.</param>
    /// <param name="growth">The change of <see cref="Charged"/>, without the timers that have stopped.</param>
    /// <param name="catalogGrowth">The bytes by which Consul's catalog has grown.</param>
    public KvErrorCode Check(KvCommand command, Footprint growth, long catalogGrowth)
    {
        if (IsClosed && command.QuotaRule == QuotaRule.Limited)
        {
            return KvErrorCode.NoSpace;
        }

        if (!state.Store.Prefixes.TryAdmit())
        {
            return KvErrorCode.QuotaExceeded;
        }

        if (catalogGrowth > 0 && !Admits(command, Footprint.InMemory(catalogGrowth), CatalogExcess, CatalogExcess))
        {
            return KvErrorCode.ShareExceeded;
        }

        // Without automatic compaction, nothing would bound the history of writes that always pass.
        var fits = Admits(command, growth, Excess, UsedReserve) && !CreatesBeyondReserve();
        return fits || (CompactsAutomatically && command.PassesFullReserve(state)) ? KvErrorCode.None : Error;
    }

    /// <summary>
    /// Raises the NOSPACE alarm, after a command that needed so much was rolled back. This alarm only tells the
    /// operator. If it refused writes, one application's large value would end the elections of all others.
    /// </summary>
    public void OnRefused(Footprint growth)
    {
        if (state.Cluster.IsFull || IsClosed)
        {
            return;
        }

        // The alarm stays until the refused write would fit. Cap that amount: otherwise one refused write of 30 MiB
        // would keep the alarm raised while 20 MiB are free.
        var cap = Limit.Select(static limit => Math.Clamp(limit / 2, 1, Costs.MaxRequiredFreeBytes));
        var required =
            growth.Bytes > Math.Max(0, Free.Bytes)
                ? new Footprint(Math.Min(growth.Bytes, cap.Bytes), 0)
                : new Footprint(0, Math.Clamp(growth.MemoryBytes, 0, cap.MemoryBytes));
        state.Cluster = state.Cluster with { RequiredFree = required };
    }

    /// <summary>Clears the full state if enough space is free.</summary>
    public void Reevaluate()
    {
        if (state.Cluster.IsFull && state.Cluster.RequiredFree.IsWithin(Free))
        {
            state.Cluster = state.Cluster with { RequiredFree = default };
        }
    }

    /// <summary>
    /// Compacts the oldest history if it exceeds what the data leaves free. The history may always use an eighth of
    /// each limit, so that watchers can keep up in a full store.
    /// </summary>
    public void CompactUnderPressure()
    {
        var max = Footprint.Max(Free, Limit.Select(static limit => limit / Costs.PartDivisor));
        if (CompactsAutomatically && !History.IsWithin(max))
        {
            // Compact to a little below the limit. Otherwise the next write would exceed it again, and every batch
            // would compact.
            state.Store.CompactToSize(max - Limit.Select(static limit => limit / Costs.CompactionMarginDivisor));
        }
    }

    /// <summary>Returns whether a command may keep a growth, after which a limit is exceeded by so much.</summary>
    private bool Admits(KvCommand command, Footprint growth, Footprint excess, Footprint usedReserve)
    {
        if (growth.Fits(default(Footprint) - excess))
        {
            return true;
        }

        var allowance = GetAllowance(command, growth);
        return allowance != default && growth.Fits(allowance - Footprint.Max(usedReserve, default));
    }

    /// <summary>Returns whether the running command has created a key in a store that is beyond its reserve.</summary>
    /// <remarks>
    /// Such a command is refused even if it deletes as much as it creates. The same holds for a prefix. Otherwise:
    /// <list type="number">
    /// <item>One transaction replaces the keys of a full prefix by new ones of the same size, and locks them.</item>
    /// <item>Their session ends, which nothing may refuse, and adds a lock delay for each name.</item>
    /// <item>The client repeats both steps, until the prefix fills the store.</item>
    /// </list>
    /// For the store, this rule bounds any such growth that <see cref="ExemptGrowth"/> does not account for.
    /// </remarks>
    private bool CreatesBeyondReserve() => !UsedReserve.IsWithin(Reserve) && state.Store.FindCreated().Any();

    /// <summary>Returns how much of the reserve may be in use after a command that has just run.</summary>
    /// <remarks>
    /// Suppose that every small write could use the whole reserve:
    /// <list type="number">
    /// <item>Kubernetes fills the store, and goes on writing events, which are small leased keys.</item>
    /// <item>The events use up the reserve.</item>
    /// <item>Patroni's primary dies, the next event takes the space of its lock, and no replica can take over.</item>
    /// </list>
    /// So the more a write looks like an election, the deeper it may go. Events have a TTL of an hour, and locks one of
    /// seconds. Long leases therefore share only the first half of the reserve, and short ones all of it. In the second
    /// half of either part, the owner of a lease must leave as much free as it holds.
    /// </remarks>
    private Footprint GetAllowance(KvCommand command, Footprint growth)
    {
        var store = state.Store;
        var heldBytes = command.IsRenewal() ? 0 : store.Leases.GrownHoldingBytes;
        var isLimited = command.QuotaRule == QuotaRule.Limited;
        if (!isLimited && heldBytes == 0)
        {
            return Reserve;
        }

        if (store.PutBytes > Costs.MaxReserveWriteBytes || (isLimited && store.FindCreated().Any(command.IsPermanent)))
        {
            return default;
        }

        if (heldBytes == 0)
        {
            // Kubernetes elects through a key without a lease, and the next leader's name may be a few bytes longer.
            return growth.Bytes <= Costs.MaxElectionGrowthBytes ? GetQuarters(3) : CommonReserve;
        }

        var quarters = store.Leases.GrownTtlSeconds <= Costs.MaxElectionTtlSeconds ? 4 : 2;
        var shared = GetQuarters(quarters / 2);
        return command.LeavesKeysBehind(state)
            ? shared
            : Footprint.Max(shared, GetQuarters(quarters) - Footprint.InMemory(heldBytes));
    }

    private Footprint GetQuarters(int count) => Reserve.Select(bytes => bytes / 4 * count);
}
