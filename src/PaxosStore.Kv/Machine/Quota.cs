namespace PaxosStore.Kv.Machine;

/// <summary>
/// Enforces the cluster's quota. Its decisions depend only on the replicated state, so all members refuse the same
/// commands and compact the same revisions.
/// </summary>
internal readonly struct Quota(KvState state)
{
    /// <summary>The size that a lease counts for, as in etcd.</summary>
    public const int LeaseBytes = 64;

    private const long MinReserveBytes = 1 << 20;
    private const long MaxRequiredFreeBytes = 4 << 20;

    /// <summary>The size of live keys, leases and readable history.</summary>
    public long UsedBytes => LiveBytes + state.Store.SupersededBytes;

    /// <summary>Whether a command may write a new version of a record that does not grow.</summary>
    public bool AllowsRewrite => CompactsAutomatically || FitsReserve(0);

    private long Limit => state.Cluster.Settings.QuotaBytes is > 0 and var bytes ? bytes : long.MaxValue;

    private bool CompactsAutomatically => state.Cluster.Settings.Retention.IsAutomatic;

    private long LiveBytes => state.Store.DataBytes + ((long)state.Store.Leases.Table.Count * LeaseBytes);

    // History does not count where the store may compact it.
    private long FreeBytes => Limit - (CompactsAutomatically ? LiveBytes : UsedBytes);

    /// <summary>Whether that many bytes fit into the quota plus the reserve, which is a sixteenth of it.</summary>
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

    /// <summary>Ends the full condition once there is room again.</summary>
    public void Reevaluate()
    {
        if (state.Cluster.IsFull && FreeBytes >= state.Cluster.RequiredFreeBytes)
        {
            state.Cluster = state.Cluster with { RequiredFreeBytes = 0 };
        }
    }

    /// <summary>
    /// Compacts ahead of the retention when history takes more than three quarters of the free space. History may
    /// always take an eighth of the quota, so that watchers keep up in a full store.
    /// </summary>
    public void CompactUnderPressure()
    {
        var maxBytes = Math.Max(FreeBytes / 4 * 3, Limit / 8);
        if (CompactsAutomatically && state.Store.SupersededBytes > maxBytes)
        {
            state.Store.CompactToSize(maxBytes - (maxBytes / 8));
        }
    }
}
