namespace PaxosStore.Kv.Tests;

/// <summary>
/// Gives the whole process a hard limit of the heap until it is disposed. A peak that a member could not survive then
/// throws <see cref="OutOfMemoryException"/>, also if nothing of it stays afterwards.
/// </summary>
internal sealed class HeapLimit : IDisposable
{
    private readonly long _previousBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <param name="bytes">What may be added to the present heap.</param>
    public HeapLimit(long bytes)
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        Set(GC.GetGCMemoryInfo().TotalCommittedBytes + bytes);
    }

    public void Dispose() => Set(_previousBytes);

    private static void Set(long bytes)
    {
        AppContext.SetData("GCHeapHardLimit", (ulong)bytes);
        GC.RefreshMemoryLimit();
    }
}
