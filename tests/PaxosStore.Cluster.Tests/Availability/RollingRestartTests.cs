using System.Security.Cryptography;
using PaxosStore.Kv.Machine;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>
/// Verifies that a rolling upgrade loses no writes and that clients need at most one retry on another node.
/// </summary>
[Collection(ProcessCollection.Name)]
[Trait("Suite", "Long")]
public class RollingRestartTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);
    private static readonly string[] OldVersion = ["env", "PAXOSSTORE_MAX_FEATURE_LEVEL=1"];

    /// <summary>PAXOSSTORE_ROLLING_ROUNDS sets how often each node restarts.</summary>
    [SkippableFact]
    public async Task A_rolling_upgrade_with_a_rollback_loses_no_writes_and_needs_at_most_one_retry()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd has no feature levels");
        var rounds = TestSize.FromEnvironment("PAXOSSTORE_ROLLING_ROUNDS", defaultValue: 1);
        var recorder = new HistoryRecorder();
        var plan = new ClusterPlan("rolling", 3, "--snapshot-count", "1000") { Wrapper = _ => OldVersion };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            await using var watches = new WatchRecorders(cluster);
            await using var load = new LoadGenerator(cluster, recorder, seed: 21, retryOnce: true);
            await using var probe = new WriteProbe(cluster, recorder);
            await load.WaitAcknowledgedAsync(200, Timeout);

            // The leader restarts first, so that it hands leadership over.
            var leader = await cluster.LeaderAsync(Timeout);
            await RestartAsync(leader, [], expectedLevel: 1);
            await RestartAsync(leader + 1, [], expectedLevel: 1);
            await RestartAsync(leader, OldVersion, expectedLevel: 1);
            await RestartAsync(leader + 2, [], expectedLevel: 1);
            await RestartAsync(leader, [], expectedLevel: FeatureLevel.Latest);
            for (var i = 3; i < rounds * 3; i++)
            {
                await RestartAsync(i, [], expectedLevel: FeatureLevel.Latest);
            }

            await load.StopAsync();
            var outage = await probe.StopAsync();
            var slowest = recorder.Snapshot().Where(o => o.Outcome == Outcome.Ok).Max(o => o.Return - o.Call) / 1e6;
            Measurements.Report(
                output,
                $"rolling restart: {load.Failed.Count} failed requests; slowest answer {slowest:F0} ms; {outage}"
            );
            var log = await cluster.DumpAsync();
            HistoryAssert.IsConsistent(recorder, log, minAcknowledged: 200 * (1 + rounds * cluster.Nodes.Length));
            await watches.AssertCompleteAsync(log, Timeout);
            Assert.True(
                load.Failed.Count == 0,
                $"{load.Failed.Count} requests failed at two nodes:\n{string.Join('\n', load.Failed.Take(10))}"
            );
            await AssertOldVersionRefusesAsync(cluster.Nodes[0]);

            async Task RestartAsync(int index, string[] version, int expectedLevel)
            {
                var node = cluster.Nodes[index % 3];
                Assert.Equal(0, await node.StopAsync(Timeout));
                Assert.Equal(2, cluster.Nodes.Count(member => member.IsRunning));
                node.Wrapper = version;
                await cluster.StartAllAsync();
                await load.WaitAcknowledgedAsync(200, Timeout);
                await Task.WhenAll(cluster.Nodes.Select(member => WaitForLevelAsync(member, expectedLevel)));
            }
        });
    }

    private static async Task WaitForLevelAsync(NodeProcess node, int level)
    {
        using var http = new HttpClient();
        await Poll.UntilAsync($"{node} is at feature level {level}", async () =>
        {
            var metrics = await http.GetStringAsync(node.ClientUrl + "/metrics");
            return metrics.Split('\n').Contains($"paxosstore_feature_level {level}");
        });
    }

    private static async Task AssertOldVersionRefusesAsync(NodeProcess node)
    {
        await node.StopAsync(Timeout);
        var before = GetHashes(node.DataDirectory);
        node.Wrapper = OldVersion;
        node.Start();
        Assert.Equal(1, await node.WaitExitAsync(Timeout));
        Assert.Contains($"feature level {FeatureLevel.Latest}", node.LogSinceStart, StringComparison.Ordinal);
        Assert.Equal(before, GetHashes(node.DataDirectory));
    }

    private static Dictionary<string, string> GetHashes(string directory) =>
        Directory
            .GetFiles(directory, "*", SearchOption.AllDirectories)
            .ToDictionary(file => file, file => Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file))));
}
