using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.AkkaNet.Tests.Samples;

/// <summary>Runs the Akka samples in separate processes. scripts/akka-faults.sh runs all twenty faults.</summary>
[Trait("Suite", "Long")]
public sealed class SampleTests(ITestOutputHelper output)
{
    private static readonly (Fault Fault, bool KillsLeader)[] CommonFaults =
    [
        (Fault.Kill, true),
        (Fault.Kill, false),
        (Fault.Partition, false),
        (Fault.Partition, true),
        (Fault.TwoCrashes, false),
        (Fault.TwoCrashes, true),
        (Fault.Pause, false),
        (Fault.Pause, true),
    ];

    private static readonly (Fault Fault, bool KillsLeader)[] ServerFaults =
    [
        .. CommonFaults,
        (Fault.Leave, false),
        (Fault.OneLinkCut, false),
        (Fault.StoreOutage, false),
        (Fault.AllKilled, false),
    ];

    [Theory]
    [InlineData("Shop")]
    [InlineData("Shop.Embedded")]
    public async Task One_command_starts_three_nodes_that_run_the_singleton_and_all_shards(string sample)
    {
        var logFile = Path.GetTempFileName();
        using var launcher = new BackgroundProcess(logFile, ["dotnet", SampleNode.AssemblyOf(sample)]);
        var limit = TimeSpan.FromMinutes(3);
        try
        {
            foreach (var name in (string[])["billing", "orders/1", "orders/2", "orders/3", "orders/4"])
            {
                await Poll.UntilAsync(
                    $"{name} writes",
                    () =>
                    {
                        Assert.False(launcher.HasExited);
                        return launcher.Log.Contains($"{name} writes with token", StringComparison.Ordinal);
                    },
                    limit
                );
            }

            var stoppedAt = launcher.Log.Length;
            await launcher.StopAsync().WaitAsync(limit);
            Assert.All("abc", name => Assert.Contains($"[{name}] exited", launcher.Log[stoppedAt..]));
            Assert.Equal(0, launcher.ExitCode);
        }
        finally
        {
            launcher.Kill(entireProcessTree: true);
            output.WriteLine(launcher.Log);
            File.Delete(logFile);
        }
    }

    [Fact]
    public async Task One_cluster_survives_each_fault_and_the_ledger_accepts_no_old_holder()
    {
        await using var embedded = new SampleCluster(servers: null);
        if (!Profile.IsFull)
        {
            await RunAsync(embedded, CommonFaults[..1]);
            return;
        }

        await using var withServers = new SampleCluster(await TestCluster.StartAsync("shop"));
        await Task.WhenAll(RunAsync(embedded, CommonFaults), RunAsync(withServers, ServerFaults));
    }

    private async Task RunAsync(SampleCluster cluster, (Fault Fault, bool KillsLeader)[] faults)
    {
        await cluster.RecoverAsync();
        foreach (var (fault, killsLeader) in faults)
        {
            output.WriteLine(await new FaultRound(cluster, fault, killsLeader).RunAsync());
        }

        output.WriteLine(
            $"{cluster.Sample}: {faults.Length} faults, {cluster.Writes} writes in token order, "
                + $"{cluster.Handovers} changes of holder"
        );
        cluster.DeleteFiles();
    }
}
