using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Capacity;

/// <summary>Verifies that disk and memory usage depend on the live data, not on the number of writes.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class BoundedLogTests(ITestOutputHelper output)
{
    private const int Keys = 10_000;
    private const int ValueBytes = 256;
    private const long AllowedOverheadMegabytes = 64;

    [SkippableFact]
    public async Task Data_directories_and_memory_stay_bounded_by_the_live_data()
    {
        var puts = Profile.Choose(ci: 60_000, full: 5_000_000);
        await using var cluster = await TestCluster.StartAsync("bounded", 3, "--auto-compaction-retention", "1s");
        await cluster.RunAsync(async () =>
        {
            using var load = new BulkLoad(cluster, Keys, ValueBytes);
            await using var monitor = new ResourceMonitor(cluster);
            var stopwatch = Stopwatch.StartNew();
            for (var quarter = 0; quarter < 4; quarter++)
            {
                await load.PutAsync(puts / 4, clients: 400);
                monitor.Mark();
            }

            Measurements.Report(
                output,
                $"{puts} puts over {Keys} keys: {puts / stopwatch.Elapsed.TotalSeconds:F0}/s, {load.Errors} errors"
            );
            var bound = 4 * load.LiveBytes + (AllowedOverheadMegabytes << 20);
            foreach (var usage in await monitor.StopAsync())
            {
                Measurements.Report(output, $"{usage}; live {load.LiveBytes >> 20} MB, allowed {bound >> 20} MB");
                Assert.True(
                    cluster.Target.IsEtcd || usage.MaxDataBytes <= bound,
                    $"{usage}: more than {bound >> 20} MB"
                );
                AssertFlat(usage, puts);
            }

            await load.AssertNoLostWritesAsync();
            await Restarts.MeasureAsync(cluster, TimeSpan.FromSeconds(Profile.Choose(ci: 30, full: 5)), output);
            await load.AssertNoLostWritesAsync();
        });
    }

    /// <summary>
    /// Asserts that memory usage does not grow. A short run has a larger tolerance, because it ends before the heap
    /// reaches its steady size.
    /// </summary>
    private static void AssertFlat(ResourceUsage usage, int puts)
    {
        var allowed = puts >= 1_000_000 ? 1.2 : 2;
        Assert.True(
            usage.LastPhaseMedianMemoryMb <= usage.FirstPhasePeakMemoryMb * allowed + 32,
            $"{usage}: memory grows"
        );
    }
}
