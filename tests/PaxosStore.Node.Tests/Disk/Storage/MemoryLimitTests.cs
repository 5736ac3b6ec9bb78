using PaxosStore.Node.Disk.Storage;

namespace PaxosStore.Node.Tests.Disk.Storage;

public sealed class MemoryLimitTests
{
    [Theory]
    [InlineData(40, 2_000, 60)] // The data fits.
    [InlineData(80, 2_000, 100)] // A small member starts in a large cluster.
    [InlineData(80, 0, 100)] // A restored store has no quota yet.
    [InlineData(100, 100, 100)] // A restart does not make a full store grow.
    [InlineData(62, 60, 60)] // Nor does the use of its reserve.
    public void A_derived_quota_does_not_lower_the_clusters_below_the_stored_data(
        long stored,
        long cluster,
        long expected
    ) => Assert.Equal(expected, MemoryLimit.CoverStoredData(derivedBytes: 60, stored, cluster));
}
