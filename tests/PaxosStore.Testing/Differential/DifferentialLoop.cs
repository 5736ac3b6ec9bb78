namespace PaxosStore.Testing.Differential;

/// <summary>The loop of every random comparison with a real etcd, Consul or ZooKeeper.</summary>
internal static class DifferentialLoop
{
    // The first difference usually causes the later ones.
    private const int MaxDifferences = 10;

    /// <summary>
    /// Repeats a step, which sends the same requests to both servers and adds to the report. Stops after enough
    /// operations, after a few differences, or when the reference no longer answers.
    /// </summary>
    public static async Task RunAsync(
        Report report,
        int operations,
        Func<Task> step,
        CancellationToken cancellation = default
    )
    {
        while (
            report.Operations < operations && report.Differences.Count < MaxDifferences && report.ReferenceLost is null
        )
        {
            cancellation.ThrowIfCancellationRequested();
            await step();
        }
    }
}
