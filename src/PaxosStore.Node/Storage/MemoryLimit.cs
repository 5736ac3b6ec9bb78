namespace PaxosStore.Node.Storage;

/// <summary>Derives a quota from the memory of the process, so that the store is full before the memory is.</summary>
internal static class MemoryLimit
{
    // The log in memory, the buffers of connections and the young generation of the heap.
    private const long WorkingBytes = 96 << 20;

    // A tiny key or a lease takes up to this many times its quota cost. Large values take little more than their cost,
    // but exist twice while the member installs a snapshot or replays its journal.
    private const int MaxAmplification = 5;

    /// <summary>Returns the largest quota that a heap can hold, whatever the size of the keys.</summary>
    /// <param name="heapBytes">
    /// The runtime's limit: three quarters of a container's memory limit, or else the machine's memory.
    /// </param>
    public static long MaxQuota(long heapBytes) => Math.Max(heapBytes - WorkingBytes, heapBytes / 4) / MaxAmplification;
}
