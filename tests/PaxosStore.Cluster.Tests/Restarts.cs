using System.Diagnostics;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests;

/// <summary>Measures how fast killed nodes serve again.</summary>
internal static class Restarts
{
    /// <summary>
    /// Kills each node in turn and asserts that it serves again within PAXOSSTORE_READY_MS. Then kills all nodes
    /// together and only reports the restart time, because the nodes compete for the same processors.
    /// </summary>
    public static async Task MeasureAsync(TestCluster cluster, ITestOutputHelper output)
    {
        var watch = new Stopwatch();
        foreach (var node in cluster.Nodes)
        {
            node.Kill();
            watch.Restart();
            await cluster.StartAllAsync();
            Figures.Tell(output, $"{node.Name} killed, serves again after {watch.Elapsed.TotalSeconds:F1} s");
            Assert.InRange(watch.Elapsed.TotalMilliseconds, 0, Amount.From("PAXOSSTORE_READY_MS", usual: 30_000));
        }

        foreach (var node in cluster.Nodes)
        {
            node.Kill();
        }

        watch.Restart();
        await cluster.StartAllAsync();
        Figures.Tell(output, $"all killed at once, all serve again after {watch.Elapsed.TotalSeconds:F1} s");
    }
}
