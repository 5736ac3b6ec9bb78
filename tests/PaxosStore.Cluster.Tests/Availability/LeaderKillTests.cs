using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>Verifies that the cluster recovers from SIGKILL under load without lost writes or stale reads.</summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class LeaderKillTests(ITestOutputHelper output)
{
    private static readonly TimeSpan RecoveryBound = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan LoadBound = TimeSpan.FromSeconds(30);

    [SkippableFact]
    public async Task Repeated_leader_kills_lose_no_writes()
    {
        var kills = Profile.Choose(ci: 4, full: 100);
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("leader-kill");
        await cluster.RunAsync(async () =>
        {
            var recoveries = new List<double>();
            var probes = new List<Task>();
            await using var watches = new WatchRecorders(cluster);
            await using (var load = new LoadGenerator(cluster, recorder, seed: 1))
            {
                for (var i = 0; i < kills; i++)
                {
                    await load.WaitAcknowledgedAsync(200, LoadBound);
                    recoveries.Add(await KillLeaderAsync(cluster, recorder, probes));
                    await cluster.StartAllAsync();
                    load.NextKeys();
                }

                await load.WaitAcknowledgedAsync(200, LoadBound);
            }

            await Task.WhenAll(probes);
            Report("leader killed -> writes resume", recoveries);
            var log = await cluster.DumpAsync();
            HistoryAssert.IsConsistent(recorder, log, minAcknowledged: kills * 200);
            await watches.AssertCompleteAsync(log, RecoveryBound);
        });
    }

    /// <summary>With this long timeout, only the closed connection can start the election in time.</summary>
    [SkippableFact]
    public async Task The_end_of_the_leaders_process_starts_an_election_before_the_timeout()
    {
        const int timeoutMilliseconds = 4_000;
        Skip.If(Target.UnderTest.IsEtcd, "etcd waits for its election timeout");
        await using var cluster = await TestCluster.StartAsync(
            "closed-leader",
            3,
            $"--election-timeout={timeoutMilliseconds}"
        );
        await cluster.RunAsync(async () =>
        {
            var probes = new List<Task>();
            var gap = await KillLeaderAsync(cluster, new HistoryRecorder(), probes);
            await Task.WhenAll(probes);
            Assert.True(gap < timeoutMilliseconds * 0.9, $"writes resumed after {gap:F0} ms");
        });
    }

    /// <summary>
    /// Kills the leader and sends a write to a survivor every 20 ms. Returns the time (ms) until a write is
    /// acknowledged.
    /// </summary>
    private static async Task<double> KillLeaderAsync(TestCluster cluster, HistoryRecorder recorder, List<Task> probes)
    {
        var leader = await cluster.LeaderAsync(RecoveryBound);
        var survivors = cluster.Clients.Where((_, i) => i != leader).ToArray();
        cluster.Members[leader].Kill();
        var stopwatch = Stopwatch.StartNew();
        var resumed = new TaskCompletionSource<double>(TaskCreationOptions.RunContinuationsAsynchronously);
        for (var i = 0; !resumed.Task.IsCompleted && stopwatch.Elapsed < RecoveryBound; i++)
        {
            probes.Add(ProbeAsync(survivors[i % survivors.Length], recorder, stopwatch, resumed));
            await Task.WhenAny(resumed.Task, Task.Delay(20));
        }

        Assert.True(
            resumed.Task.IsCompletedSuccessfully,
            $"no write was acknowledged within {RecoveryBound.TotalSeconds} s of the leader's death"
        );
        return await resumed.Task;
    }

    private static async Task ProbeAsync(
        MemberClient member,
        HistoryRecorder recorder,
        Stopwatch stopwatch,
        TaskCompletionSource<double> resumed
    )
    {
        var done = await new RecordingClient(recorder).PutAsync(member, "probe", RecoveryBound);
        if (done.Outcome == Outcome.Ok)
        {
            resumed.TrySetResult(stopwatch.Elapsed.TotalMilliseconds);
        }
    }

    private void Report(string what, List<double> milliseconds)
    {
        var sorted = milliseconds.Order().ToArray();
        Measurements.Report(
            output,
            $"{what}: n={sorted.Length} median={sorted[sorted.Length / 2]:F0} ms min={sorted[0]:F0} ms "
                + $"max={sorted[^1]:F0} ms"
        );
    }
}
