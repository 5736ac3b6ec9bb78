using Xunit;

namespace PaxosStore.Testing.Growth;

/// <summary>Compares a charge with what the calling thread allocates, which no other work can change.</summary>
internal static class Allocation
{
    // The objects that any work needs once. A request may use more than this without a charge.
    private const int UnchargedBytes = 2 << 10;

    /// <summary>Returns the least of three runs, because the first one fills pools and compiles code.</summary>
    public static long Of(Action work) => Enumerable.Range(0, 3).Min(_ => OfOneRun(work));

    public static long OfOneRun(Action work)
    {
        var before = GC.GetAllocatedBytesForCurrentThread();
        work();
        return GC.GetAllocatedBytesForCurrentThread() - before;
    }

    /// <summary>Fails if the charge is too small, or so large that the work can't be what it pays for.</summary>
    public static void AssertCovers(long chargedBytes, long allocatedBytes) =>
        Assert.InRange(allocatedBytes, chargedBytes / 16, chargedBytes + UnchargedBytes);
}
