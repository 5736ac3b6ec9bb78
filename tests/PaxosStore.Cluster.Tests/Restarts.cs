using System.Diagnostics;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests;

/// <summary>Measures how fast killed members serve again.</summary>
internal static class Restarts
{
    /// <summary>
    /// Kills each member in turn and asserts that it serves again within the limit. Then kills all members together
    /// and only reports the restart time, because the members compete for the same processors.
    /// </summary>
    public static async Task MeasureAsync(TestCluster cluster, TimeSpan limit, ITestOutputHelper output)
    {
        var stopwatch = new Stopwatch();
        foreach (var member in cluster.Members)
        {
            member.Kill();
            stopwatch.Restart();
            await cluster.StartAllAsync();
            Measurements.Report(
                output,
                $"{member.Name} killed, serves again after {stopwatch.Elapsed.TotalSeconds:F1} s"
            );
            Assert.InRange(stopwatch.Elapsed, TimeSpan.Zero, limit);
        }

        foreach (var member in cluster.Members)
        {
            member.Kill();
        }

        stopwatch.Restart();
        await cluster.StartAllAsync();
        Measurements.Report(output, $"all killed at once, all serve again after {stopwatch.Elapsed.TotalSeconds:F1} s");
    }
}
