using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Node.Disk.Storage;

/// <summary>Relates the state to the memory of the process, so that the store is full before the memory is.</summary>
internal static class MemoryLimit
{
    /// <summary>The runtime's limit: three quarters of a container's memory limit, or the machine's memory.</summary>
    public static long HeapBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>
    /// Returns whether a member can hold a state that its own limit does not bound. Beyond half as much again, it could
    /// not install a second copy. A restore takes the memory of the connections too.
    /// </summary>
    public static bool Holds(MemoryAccount memory, KvView view) =>
        view.Cluster.Settings.Limit.MemoryBytes <= memory.MaxStateBytes
        || (view.Used.MemoryBytes <= memory.MaxStateBytes / 2 * 3 && view.MemoryBytes <= memory.MaxStateBytes * 3);

    /// <summary>
    /// Returns whether a member can go on loading a snapshot, whose limits come last. A store that is within them
    /// can be twice as large after a delete of all keys.
    /// </summary>
    public static bool MayLoad(MemoryAccount memory, long loadedBytes) => loadedBytes <= memory.MaxStateBytes / 2 * 5;

    /// <summary>
    /// Raises a derived limit that is below the stored data to a quarter above it, so that one small member does not
    /// stop all writes. It never raises the cluster's limit, so restarts cannot make a full store grow.
    /// </summary>
    /// <param name="derivedBytes">The limit that this member's disk or memory allows.</param>
    /// <param name="storedBytes">The data that counts against the limit.</param>
    /// <param name="clusterBytes">The limit in effect; 0 for none.</param>
    public static long CoverStoredData(long derivedBytes, long storedBytes, long clusterBytes)
    {
        var covering = Math.Min(storedBytes + (storedBytes / 4), clusterBytes > 0 ? clusterBytes : long.MaxValue);
        return storedBytes > derivedBytes ? Math.Max(derivedBytes, covering) : derivedBytes;
    }
}
