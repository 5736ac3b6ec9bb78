namespace PaxosStore.Node.Storage;

/// <summary>Divides the memory of the process, so that the store is full before the memory is.</summary>
internal static class MemoryLimit
{
    // The log in memory, the buffers of connections and the young generation of the heap.
    private const long WorkingBytes = 96 << 20;

    // A tiny key or a lease takes up to this many times its quota cost. Large values take little more than their cost,
    // but exist twice while the member installs a snapshot or replays its journal.
    private const int MaxAmplification = 5;

    /// <summary>The runtime's limit: three quarters of a container's memory limit, or the machine's memory.</summary>
    public static long HeapBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Returns how much compacted history a backup or a snapshot may keep in memory.</summary>
    public static long MaxPinnedBytes(long heapBytes) => heapBytes / 4;

    /// <summary>
    /// Raises a derived quota that is below the stored data to a quarter above it, so that one small member does not
    /// stop all writes. It never raises the cluster's quota, so restarts cannot make a full store grow.
    /// </summary>
    /// <param name="derivedBytes">The quota that this member's disk and memory allow.</param>
    /// <param name="storedBytes">The data that counts against the quota.</param>
    /// <param name="clusterBytes">The quota in effect; 0 for none.</param>
    public static long CoverStoredData(long derivedBytes, long storedBytes, long clusterBytes)
    {
        var covering = Math.Min(storedBytes + (storedBytes / 4), clusterBytes > 0 ? clusterBytes : long.MaxValue);
        return storedBytes > derivedBytes ? Math.Max(derivedBytes, covering) : derivedBytes;
    }

    /// <summary>Returns the largest quota that a heap can hold, whatever the size of the keys.</summary>
    public static long MaxQuota(long heapBytes) => Math.Max(heapBytes - WorkingBytes, heapBytes / 4) / MaxAmplification;
}
