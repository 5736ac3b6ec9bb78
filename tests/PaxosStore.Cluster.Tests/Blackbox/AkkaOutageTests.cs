using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Blackbox;

[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
[Trait("Shard", "Nightly")]
public class AkkaOutageTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Outage = TimeSpan.FromMinutes(1);

    [SkippableFact]
    public async Task A_minute_without_the_store_leaves_a_cluster_with_1000_shards_whole_and_answering()
    {
        await using var store = await TestCluster.StartAsync("akka-outage", size: 1);
        await using var application = new AkkaApplication(store, failover: "default", shards: 1000);
        await application.StartAsync();
        var nodes = application.Processes.Members;
        var threads = nodes.Max(CountThreads);

        store.Members[0].Kill();
        var (slowest, mostThreads) = (TimeSpan.Zero, threads);
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < Outage; await Task.Delay(250))
        {
            foreach (var index in Enumerable.Range(0, nodes.Length))
            {
                var askedAt = clock.Elapsed;
                Assert.Equal(nodes.Length, await application.Nodes.CountReachableAsync(index));
                slowest = clock.Elapsed - askedAt > slowest ? clock.Elapsed - askedAt : slowest;
            }

            mostThreads = Math.Max(mostThreads, nodes.Max(CountThreads));
        }

        await store.StartAllAsync();
        var (singleton, shards) = await application.WaitWritingAsync(nodes, Stopwatch.GetTimestamp());

        output.WriteLine($"threads: {threads} to {mostThreads}; slowest answer: {slowest.TotalSeconds:F2} s");
        output.WriteLine(
            $"singleton back after {singleton.TotalSeconds:F1} s, shards after {shards.TotalSeconds:F1} s"
        );
        Assert.InRange(mostThreads, threads, threads + 20);
        Assert.Equal(0, AkkaNodes.CountDowned(application.Processes));
        Assert.Empty(Confirmation.FindTwoOwners(nodes.SelectMany(AkkaNodes.ReadConfirmations)));
    }

    private static int CountThreads(MemberProcess node) => Directory.GetDirectories($"/proc/{node.Pid}/task").Length;
}
