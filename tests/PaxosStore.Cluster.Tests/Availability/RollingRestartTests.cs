using PaxosStore.Testing;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>
/// Verifies that a rolling restart loses no writes and that clients need at most one retry on another member.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class RollingRestartTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    [SkippableFact]
    public async Task A_rolling_restart_loses_no_writes_and_needs_at_most_one_retry()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the bound on retries is a promise of PaxosStore only");
        var rounds = Profile.Choose(ci: 1, full: 10);
        var recorder = new HistoryRecorder();
        var plan = new ClusterPlan("rolling", 3, "--snapshot-count", "1000");
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            await using var watches = new WatchRecorders(cluster);
            await using var load = new LoadGenerator(cluster, recorder, seed: 21, retryOnce: true);
            await using var probe = new WriteProbe(cluster, recorder);
            await load.WaitAcknowledgedAsync(200, Timeout);

            // The leader restarts first, so that it hands leadership over.
            var leader = await cluster.LeaderAsync(Timeout);
            for (var i = 0; i < rounds * cluster.Members.Length; i++)
            {
                var member = cluster.Members[(leader + i) % cluster.Members.Length];
                Assert.Equal(0, await member.StopAsync(Timeout));
                Assert.Equal(2, cluster.Members.Count(other => other.IsRunning));
                await cluster.StartAllAsync();
                await load.WaitAcknowledgedAsync(200, Timeout);
            }

            await load.StopAsync();
            var outage = await probe.StopAsync();
            var slowest = recorder.Snapshot().Where(o => o.Outcome == Outcome.Ok).Max(o => o.Return - o.Call) / 1e6;
            Measurements.Report(
                output,
                $"rolling restart: {load.Failed.Count} failed requests; slowest answer {slowest:F0} ms; {outage}"
            );
            var log = await cluster.DumpAsync();
            HistoryAssert.IsConsistent(recorder, log, minAcknowledged: 200 * (1 + rounds * cluster.Members.Length));
            await watches.AssertCompleteAsync(log, Timeout);
            Assert.True(
                load.Failed.Count == 0,
                $"{load.Failed.Count} requests failed at two members:\n{string.Join('\n', load.Failed.Take(10))}"
            );
        });
    }
}
