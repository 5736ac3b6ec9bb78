namespace PaxosStore.Kv.Machine;

/// <summary>How the quota treats the bytes that a command writes. A command that writes none always passes.</summary>
internal enum QuotaRule
{
    /// <summary>The command's writes must stay within the limit of one command, and fit into the quota.</summary>
    Limited,

    /// <summary>Like <see cref="Limited"/>, but with the reserve, because a full store needs the command.</summary>
    Reserve,

    /// <summary>
    /// The command must always work, because it deletes or renews. Its writes must be linear in the data that it ends.
    /// </summary>
    Exempt,
}

/// <summary>
/// Enforces the cluster's quota. Its decisions depend only on the replicated state, so all members reject the same
/// commands and compact the same revisions.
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
    public long UsedBytes => LiveBytes + HistoryBytes;

    /// <summary>The size that counts against the quota. With automatic compaction, history does not.</summary>
    public long ChargedBytes => LiveBytes + (CompactsAutomatically ? 0 : state.Store.SupersededBytes);

    /// <summary>
    /// The size of each table that evicts its oldest entries instead of refusing new ones: tokens, and the
    /// results that applications may ask for again.
    /// </summary>
    public long CacheBytes => Math.Clamp(Limit / 8, MinCacheBytes, MaxCacheBytes);

    /// <summary>The space for ZooKeeper sessions. They need no credentials, so they must not fill the store.</summary>
    public long MaxSessionBytes => Math.Max(Limit / 8, MinCacheBytes);

    /// <summary>The bytes that one command may write.</summary>
    public long WriteLimitBytes => GetWriteLimit(state.Cluster);

    /// <summary>
    /// The largest state that a restore may bring: whatever a store with this quota, or this store, can hold. It
    /// arrives beside the quota, in the memory that each member reserves for a second copy of the state.
    /// </summary>
    public long MaxRestoreBytes =>
        Limit + Math.Min(Math.Max(Math.Max(Limit / 8, 2 * MinReserveBytes), LiveBytes - Limit), long.MaxValue - Limit);

    /// <summary>Whether the store is within its quota plus a reserve of one sixteenth of the quota.</summary>
    public bool HasReserve => -FreeBytes <= Math.Max(Limit / 16, MinReserveBytes);

    /// <summary>Whether a command may write a new version of a record that does not grow.</summary>
    public bool AllowsRewrite => CompactsAutomatically || HasReserve;

    /// <summary>Whether the NOSPACE alarm is active.</summary>
    public bool IsFull => state.Cluster.IsFull || state.Alarms.IsActive(AlarmKind.NoSpace);

    private long Limit => GetLimit(state.Cluster);

    private bool CompactsAutomatically => state.Cluster.Settings.Retention.IsAutomatic;

    private long LiveBytes =>
        state.Store.DataBytes + ((long)state.Store.Leases.Table.Count * LeaseBytes) + state.Auth.Bytes;

    private long HistoryBytes => state.Store.SupersededBytes + state.Store.LastTombstoneBytes;

    private long FreeBytes => Limit - ChargedBytes;

    /// <summary>Returns the bytes that one command may write: an eighth of the quota, within fixed bounds.</summary>
    public static long GetWriteLimit(ClusterMetadata cluster) =>
        Math.Clamp(GetLimit(cluster) / 8, MinWriteLimitBytes, MaxWriteLimitBytes);

    /// <summary>Returns whether the bytes fit into the quota.</summary>
    public bool Fits(long bytes) => bytes <= FreeBytes;

    /// <summary>Returns whether the state may keep a command's writes, which changed its size so much.</summary>
    public bool Admits(QuotaRule rule, long growthBytes) =>
        rule == QuotaRule.Reserve ? growthBytes <= 0 || HasReserve : !IsFull && (growthBytes <= 0 || FreeBytes >= 0);

    /// <summary>Marks the store as full, after a command that needed so many bytes was rolled back.</summary>
    public void OnRefused(long growthBytes)
    {
        if (!IsFull)
        {
            // The cap keeps one oversized request from blocking a store that has room for ordinary ones.
            var cap = Math.Clamp(Limit / 2, 1, MaxRequiredFreeBytes);
            state.Cluster = state.Cluster with { RequiredFreeBytes = Math.Min(growthBytes, cap) };
        }
    }

    /// <summary>Clears the full state if enough space is free.</summary>
    public void Reevaluate()
    {
        if (state.Cluster.IsFull && FreeBytes >= state.Cluster.RequiredFreeBytes)
        {
            state.Cluster = state.Cluster with { RequiredFreeBytes = 0 };
        }
    }

    /// <summary>
    /// Compacts the oldest history if it exceeds the free quota. The history may always use an eighth of the quota, so
    /// that watchers can keep up in a full store.
    /// </summary>
    public void CompactUnderPressure()
    {
        var maxBytes = Math.Max(FreeBytes, Limit / 8);
        if (CompactsAutomatically && HistoryBytes > maxBytes)
        {
            // The margin keeps every batch from compacting.
            state.Store.CompactToSize(maxBytes - (Limit / 64));
        }
    }

    private static long GetLimit(ClusterMetadata cluster) =>
        cluster.Settings.QuotaBytes is > 0 and var bytes ? bytes : long.MaxValue;
}
