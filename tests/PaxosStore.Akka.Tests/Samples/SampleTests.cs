using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.AkkaNet.Tests.Samples;

/// <summary>Runs the Akka samples in separate processes. tests/System/akka-faults.sh runs all 21 faults.</summary>
[Trait("Suite", "Long")]
public sealed class SampleTests(SharedSample shared, ITestOutputHelper output) : IClassFixture<SharedSample>
{
    /// <summary>Gets the faults that both samples must survive, and whether each hits the store's leader too.</summary>
    public static TheoryData<Fault, bool> CommonFaults { get; } =
        new()
        {
            { Fault.Kill, true },
            { Fault.Kill, false },
            { Fault.Partition, false },
            { Fault.Partition, true },
            { Fault.TwoCrashes, false },
            { Fault.TwoCrashes, true },
            { Fault.Pause, false },
            { Fault.Pause, true },
            { Fault.AllKilled, true },
        };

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
            string[] writers = ["billing", "orders/1", "orders/2", "orders/3", "orders/4"];
            var lines = writers
                .Select(name => $"{name} writes with token")
                .Concat(Subscriptions.Customers.Select(name => $"subscriptions/{name} starts in month"));
            foreach (var line in lines)
            {
                await Poll.UntilAsync(
                    $"the sample prints '{line}'",
                    () =>
                    {
                        Assert.False(launcher.HasExited);
                        return launcher.Log.Contains(line, StringComparison.Ordinal);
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

    [Theory]
    [InlineData(Fault.Kill)]
    [InlineData(Fault.AllKilled)]
    public async Task Embedded_members_lose_nothing_when_their_leader_is_killed(Fault fault) =>
        output.WriteLine(await shared.SurviveAsync(fault, killsLeader: true, usesServers: false));

    [SkippableTheory]
    [Trait("Shard", "Manual")]
    [MemberData(nameof(CommonFaults))]
    public async Task One_cluster_survives_each_fault_with_embedded_members(Fault fault, bool killsLeader)
    {
        Skip.IfNot(Profile.IsFull, "tests/System/akka-faults.sh runs it");
        output.WriteLine(await shared.SurviveAsync(fault, killsLeader, usesServers: false));
    }
}

/// <summary>Runs the sample that uses servers. As a class of its own, it runs beside the embedded one.</summary>
[Trait("Suite", "Long")]
public sealed class ServerSampleTests(SharedSample shared, ITestOutputHelper output) : IClassFixture<SharedSample>
{
    [SkippableTheory]
    [Trait("Shard", "Manual")]
    [MemberData(nameof(SampleTests.CommonFaults), MemberType = typeof(SampleTests))]
    [InlineData(Fault.Leave, false)]
    [InlineData(Fault.OneLinkCut, false)]
    [InlineData(Fault.StoreOutage, false)]
    public async Task One_cluster_survives_each_fault_with_servers(Fault fault, bool killsLeader)
    {
        Skip.IfNot(Profile.IsFull, "tests/System/akka-faults.sh runs it");
        output.WriteLine(await shared.SurviveAsync(fault, killsLeader, usesServers: true));
    }
}
