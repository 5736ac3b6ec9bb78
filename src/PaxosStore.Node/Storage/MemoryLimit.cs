namespace PaxosStore.Node.Storage;

/// <summary>Relates the quota to the memory of the process, so that the store is full before the memory is.</summary>
internal static class MemoryLimit
{
    /// <summary>The runtime's limit: three quarters of a container's memory limit, or the machine's memory.</summary>
    public static long HeapBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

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
}
