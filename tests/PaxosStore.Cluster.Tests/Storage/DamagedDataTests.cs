using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Storage;

/// <summary>
/// Verifies that a node with damaged data either recovers from its peers, or refuses to start and logs
/// recovery instructions. It must never serve wrong data or vote without its earlier promises.
/// </summary>
[Trait("Suite", "Long")]
public class DamagedDataTests(ITestOutputHelper output)
{
    private const string Journal = "journal";
    private const string Snapshots = "snapshots";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(3);

    [SkippableFact]
    public async Task A_node_with_damaged_data_recovers_or_logs_recovery_instructions()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("damage", 3, "--snapshot-count", "300");
        await cluster.RunAsync(async () =>
        {
            var membership = new Membership(cluster);
            await using (var load = new LoadGenerator(cluster, recorder, seed: 41, clients: 4))
            {
                await load.WaitAcknowledgedAsync(2_000, Timeout);
                foreach (var file in (string[])[Journal, Snapshots])
                {
                    await DamageAsync(cluster, membership, file, load);
                }
            }

            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 2_100);
        });
    }

    [SkippableFact]
    public async Task Corruption_in_the_middle_of_a_journal_loses_no_votes()
    {
        Skip.If(Target.UnderTest.IsEtcd, "etcd uses different data files");
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("forgetful");
        await cluster.RunAsync(async () =>
        {
            var leader = await cluster.LeaderAsync(Timeout);
            NodeProcess other = cluster.Nodes[(leader + 1) % 3],
                absent = cluster.Nodes[(leader + 2) % 3];
            await WriteAsync(cluster, recorder, leader, "before");
            await absent.StopAsync(Timeout);
            await WriteAsync(cluster, recorder, leader, "without-the-third");
            cluster.Nodes[leader].Kill();
            other.Kill();
            DataFiles.FlipBits(DataFiles.Newest(other.DataDirectory, Journal), count: 5, from: 0.4, to: 0.8);

            // The two survivors have lost the last writes. They must not serve as if these had never been acknowledged.
            other.Start();
            absent.Start();
            await ReadFromSurvivorsAsync(cluster, recorder, leader);
            var outcome = other.IsRunning ? "stays up" : "ended: " + GetLastError(other);
            Measurements.Report(output, $"damaged journal where only the dead leader has the rest: {outcome}");
            cluster.Nodes[leader].Start();
            await cluster.WaitServingAsync(leader, Timeout);
            if (!other.IsRunning)
            {
                cluster.Retire(other);
            }

            await cluster.StartAllAsync();
            HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 40);
        });
    }

    private static async Task WriteAsync(TestCluster cluster, HistoryRecorder recorder, int node, string key)
    {
        for (var i = 0; i < 20; i++)
        {
            await new RecordingClient(recorder).PutAsync(cluster.Clients[node], $"{key}/{i}", WriteTimeout);
        }
    }

    /// <summary>
    /// Reads from the survivors. The checkers verify that answered reads show the acknowledged writes.
    /// </summary>
    private static async Task ReadFromSurvivorsAsync(TestCluster cluster, HistoryRecorder recorder, int leader)
    {
        for (var i = 0; i < 8; i++)
        {
            var reads = Enumerable
                .Range(0, 3)
                .Where(n => n != leader)
                .Select(n =>
                    new RecordingClient(recorder).GetAsync(
                        cluster.Clients[n],
                        $"without-the-third/{i}",
                        TimeSpan.FromSeconds(1)
                    )
                );
            await Task.WhenAll([.. reads, Task.Delay(500)]);
        }
    }

    private async Task DamageAsync(TestCluster cluster, Membership membership, string file, LoadGenerator load)
    {
        var victim = cluster.Nodes[0];
        victim.Kill();
        DataFiles.FlipBits(DataFiles.Newest(victim.DataDirectory, file), count: 8);
        await load.WaitAcknowledgedAsync(100, Timeout);
        victim.Start();
        if (await BecomesReadyAsync(cluster, victim))
        {
            Measurements.Report(output, $"8 flipped bits in {file}: repaired");
        }
        else
        {
            Measurements.Report(output, $"8 flipped bits in {file}: refused: {GetLastError(victim)}");
            await ReplaceAsync(membership, victim);
        }

        await load.WaitAcknowledgedAsync(100, Timeout);
    }

    private static async Task<bool> BecomesReadyAsync(TestCluster cluster, NodeProcess node)
    {
        try
        {
            await node.WaitReadyAsync(Timeout);
            await cluster.WaitServingAsync(node, Timeout);
            return true;
        }
        catch (Exception e) when (e is InvalidOperationException or TimeoutException && !node.IsRunning)
        {
            return false;
        }
    }

    /// <summary>Replaces a node that refuses to start, following the instructions in its error message.</summary>
    private static async Task ReplaceAsync(Membership membership, NodeProcess victim)
    {
        Assert.Contains("it replaces itself", victim.LogSinceStart, StringComparison.Ordinal);
        var old = await membership.MemberAsync(victim);
        Directory.Delete(victim.DataDirectory, recursive: true);
        victim.Start();
        await membership.WaitReplacedAsync(victim, old.ID);
    }

    private static string GetLastError(NodeProcess node) =>
        node.LogSinceStart.Split('\n')
            .LastOrDefault(l =>
                l.Contains(" CRT ", StringComparison.Ordinal) || l.Contains(" ERR ", StringComparison.Ordinal)
            )
        ?? "(no error line)";
}
