using System.Diagnostics.CodeAnalysis;
using PaxosStore.Testing.Processes;

namespace PaxosStore.AkkaNet.Tests.Samples;

/// <summary>
/// Keeps one cluster for all faults of a test class, so that each fault meets what the earlier ones have left.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "xUnit disposes it through IAsyncLifetime.")]
public sealed class SharedSample : IAsyncLifetime
{
    private SampleCluster? _cluster;

    public Task InitializeAsync() => Task.CompletedTask;

    /// <summary>
    /// Injects a fault, and returns a line for the report. Checks that the cluster recovers, that its ledger has
    /// accepted no old holder, and that its subscriptions return with their state.
    /// </summary>
    public async Task<string> SurviveAsync(Fault fault, bool killsLeader, bool usesServers)
    {
        try
        {
            if (_cluster is null)
            {
                _cluster = new SampleCluster(usesServers ? await TestCluster.StartAsync("shop") : null);
                await _cluster.RecoverAsync();
            }

            var report = await new FaultRound(_cluster, fault, killsLeader).RunAsync();
            return $"{report}; so far {_cluster.Writes} writes in token order, {_cluster.Handovers} changes of holder, "
                + $"{_cluster.Renewals} acknowledged renewals";
        }
        catch
        {
            // The logs stay, and the next fault gets a new cluster.
            await StopAsync();
            throw;
        }
    }

    public Task DisposeAsync()
    {
        _cluster?.DeleteFiles();
        return StopAsync();
    }

    private async Task StopAsync()
    {
        if (Interlocked.Exchange(ref _cluster, null) is { } cluster)
        {
            await cluster.DisposeAsync();
        }
    }
}
