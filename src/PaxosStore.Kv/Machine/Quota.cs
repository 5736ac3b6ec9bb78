using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>How the quota treats the bytes that a command writes. A command that writes none always passes.</summary>
internal enum QuotaRule
{
    /// <summary>The command's writes must stay within the limit of one command, and fit into the quota.</summary>
    Limited,

    /// <summary>
    /// Like <see cref="Limited"/>, but the command may exceed the quota by a small reserve. For example, a client must
    /// be able to sign in to a full store in order to delete data.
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
    /// <summary>The memory of a lease.</summary>
    public const int LeaseBytes = 256;

    private const long MinReserveBytes = 1 << 20;
    private const long MaxRequiredFreeBytes = 4 << 20;
    private const long MinWriteLimitBytes = 4 << 20;
    private const long MaxWriteLimitBytes = 256 << 20;
    private const long MinCacheBytes = 4 << 20;
    private const long MaxCacheBytes = 32 << 20;

    /// <summary>The size of live keys, leases, users, roles and readable history.</summary>
    public Footprint Used => Live + History;

    /// <summary>The size that counts against the limits. With automatic compaction, history does not.</summary>
    public Footprint Charged => Live + (CompactsAutomatically ? default : state.Store.Superseded);

    /// <summary>
    /// The size of each table that evicts its oldest entries instead of refusing new ones: tokens, and the
    /// results that applications may ask for again.
    /// </summary>
    public long CacheBytes => Math.Clamp(Limit.MemoryBytes / 8, MinCacheBytes, MaxCacheBytes);

    /// <summary>The space for ZooKeeper sessions. They need no credentials, so they must not fill the store.</summary>
    public long MaxSessionBytes => Math.Max(Limit.MemoryBytes / 8, MinCacheBytes);

    /// <summary>The bytes that one command may write. They all pass through memory.</summary>
    public long WriteLimitBytes => Math.Clamp(Limit.MemoryBytes / 8, MinWriteLimitBytes, MaxWriteLimitBytes);

    /// <summary>
    /// The largest state that a restore may bring: whatever a store with these limits, or this store, can hold. It does
    /// not count against the limits while it arrives, because it uses the memory that each member reserves for a second
    /// copy of the state.
    /// </summary>
    public Footprint MaxRestore =>
        Footprint.Max(
            Live,
            Limit.Select(static limit =>
                limit + Math.Min(Math.Max(limit / 8, 2 * MinReserveBytes), long.MaxValue - limit)
            )
        );

    /// <summary>Whether the store is within its limits plus a reserve of one sixteenth of each.</summary>
    public bool HasReserve =>
        (Charged - Limit).IsWithin(Limit.Select(static limit => Math.Max(limit / 16, MinReserveBytes)));

    /// <summary>Whether a command may write a new version of a record that does not grow.</summary>
    public bool AllowsRewrite => CompactsAutomatically || HasReserve;

    /// <summary>Whether the NOSPACE alarm is active.</summary>
    public bool IsFull => state.Cluster.IsFull || state.Alarms.IsActive(AlarmKind.NoSpace);

    /// <summary>The error for a command that a full store refuses.</summary>
    public KvErrorCode Error => state.Cluster.LacksMemory ? KvErrorCode.NoMemory : KvErrorCode.NoSpace;

    private Footprint Limit => state.Cluster.Settings.Limit;

    private bool CompactsAutomatically => state.Cluster.Settings.Retention.IsAutomatic;

    private Footprint Live =>
        state.Store.Data + Footprint.InMemory(((long)state.Store.Leases.Table.Count * LeaseBytes) + state.Auth.Bytes);

    private Footprint History => state.Store.Superseded + Footprint.InMemory(state.Store.LastTombstoneBytes);

    private Footprint Free => Limit - Charged;

    /// <summary>Returns whether the state may keep a command's writes, which changed its size so much.</summary>
    public bool Admits(QuotaRule rule, Footprint growth) =>
        rule == QuotaRule.Reserve
            ? growth.IsWithin(default) || HasReserve
            : !IsFull && (growth.Bytes <= 0 || Free.Bytes >= 0) && (growth.MemoryBytes <= 0 || Free.MemoryBytes >= 0);

    /// <summary>Marks the store as full, after a command that needed so much was rolled back.</summary>
    public void OnRefused(Footprint growth)
    {
        if (IsFull)
        {
            return;
        }

        // The store stays full until the refused write would fit. Cap that amount: otherwise one refused write of 30
        // MiB would block all small writes while 20 MiB are free.
        var cap = Limit.Select(static limit => Math.Clamp(limit / 2, 1, MaxRequiredFreeBytes));
        var required =
            growth.Bytes > Math.Max(0, Free.Bytes)
                ? new Footprint(Math.Min(growth.Bytes, cap.Bytes), 0)
                : new Footprint(0, Math.Min(growth.MemoryBytes, cap.MemoryBytes));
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
        var max = Footprint.Max(Free, Limit.Select(static limit => limit / 8));
        if (CompactsAutomatically && !History.IsWithin(max))
        {
            // Compact to a little below the limit. Otherwise the next write would exceed it again, and every batch
            // would compact.
            state.Store.CompactToSize(max - Limit.Select(static limit => limit / 64));
        }
    }
}
