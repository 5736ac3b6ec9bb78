namespace PaxosStore.Kv.Tests;

/// <summary>
/// Gives the whole process a hard limit of the heap until it is disposed. A peak that a member could not survive then
/// throws <see cref="OutOfMemoryException"/>, also if nothing of it stays afterwards.
/// </summary>
internal sealed class HeapLimit : IDisposable
{
    private readonly long _previousBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <param name="bytes">What may be added to the present heap.</param>
    public HeapLimit(long bytes) => Set(Shrink() + bytes);

    public void Dispose() => Set(Math.Max(_previousBytes, 2 * Shrink()));

    /// <summary>Returns the size of the heap without garbage. A limit cannot be lower.</summary>
    private static long Shrink()
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        return GC.GetGCMemoryInfo().TotalCommittedBytes;
    }

    private static void Set(long bytes)
    {
        AppContext.SetData("GCHeapHardLimit", (ulong)bytes);
        GC.RefreshMemoryLimit();
    }
}
