namespace PaxosStore.Kv.Machine;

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
    private const long MinCacheBytes = 4 << 20;
    private const long MaxCacheBytes = 32 << 20;

    /// <summary>The size of live keys, leases, users, roles, readable history and an unfinished restore.</summary>
    public long UsedBytes => LiveBytes + state.Store.SupersededBytes;

    /// <summary>The size that counts against the quota. With automatic compaction, history does not.</summary>
    public long ChargedBytes => CompactsAutomatically ? LiveBytes : UsedBytes;

    /// <summary>
    /// The size of each table that evicts its oldest entries instead of refusing new ones: tokens, and the results that
    /// applications may ask for again.
    /// </summary>
    public long CacheBytes => Math.Clamp(Limit / 8, MinCacheBytes, MaxCacheBytes);

    /// <summary>The space for ZooKeeper sessions. They need no credentials, so they must not fill the store.</summary>
    public long MaxSessionBytes => Math.Max(Limit / 8, MinCacheBytes);

    /// <summary>Whether a command may write a new version of a record that does not grow.</summary>
    public bool AllowsRewrite => CompactsAutomatically || FitsReserve(0);

    private long Limit => state.Cluster.Settings.QuotaBytes is > 0 and var bytes ? bytes : long.MaxValue;

    private bool CompactsAutomatically => state.Cluster.Settings.Retention.IsAutomatic;

    private long LiveBytes =>
        state.Store.DataBytes
        + ((long)state.Store.Leases.Table.Count * LeaseBytes)
        + state.Auth.Bytes
        + (state.Restore?.Offer.ReservedBytes ?? 0);

    private long FreeBytes => Limit - ChargedBytes;

    /// <summary>Returns whether the bytes fit into the quota.</summary>
    public bool Fits(long bytes) => bytes <= FreeBytes;

    /// <summary>Returns whether the bytes fit into the quota plus a reserve of one sixteenth of the quota.</summary>
    public bool FitsReserve(long bytes) => bytes - FreeBytes <= Math.Max(Limit / 16, MinReserveBytes);

    /// <summary>Returns whether a command fits. The first one that does not fit marks the store as full.</summary>
    public bool TryAdmit(KvCommand command)
    {
        var bytes = command.AddedBytes();
        if (bytes == 0)
        {
            return true;
        }

        if (command.UsesReserve && FitsReserve(bytes))
        {
            return true;
        }

        if (!state.Cluster.IsFull && bytes > FreeBytes)
        {
            // The cap keeps one oversized request from blocking a store that has room for ordinary ones.
            var cap = Math.Clamp(Limit / 2, 1, MaxRequiredFreeBytes);
            state.Cluster = state.Cluster with { RequiredFreeBytes = Math.Min(bytes, cap) };
        }

        return !state.Cluster.IsFull;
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
    /// Compacts early if the history uses more than three quarters of the free space. The history may always use an
    /// eighth of the quota, so that watchers can keep up in a full store. The default retention keeps no more.
    /// </summary>
    public void CompactUnderPressure()
    {
        var maxBytes = state.Cluster.Settings.Retention.IsDefault ? Limit / 8 : Math.Max(FreeBytes / 4 * 3, Limit / 8);
        if (CompactsAutomatically && state.Store.SupersededBytes > maxBytes)
        {
            state.Store.CompactToSize(maxBytes - (maxBytes / 8));
        }
    }
}
