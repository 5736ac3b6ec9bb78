using System.Diagnostics;
using PaxosStore.Testing;
using PaxosStore.Testing.Downing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;
using Host = PaxosStore.Testing.Downing.PacketNetwork.Host;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>
/// Runs instances of an Akka application that share one configuration, and form their cluster from the store.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
[Trait("Shard", "Nightly")]
public class ClusteringTests(ITestOutputHelper output)
{
    /// <summary>One run of <c>scripts/campaign.sh formation</c>, in which a second cluster arises.</summary>
    [SkippableFact]
    public async Task Two_clusters_never_hold_leases_together_and_one_remains() =>
        Assert.Empty(await FormationRun.RunAsync(seed: 1, output.WriteLine));

    [SkippableFact]
    public async Task Deploys_scaling_and_an_empty_disk_lose_no_event_and_down_no_node()
    {
        await using var cluster = await HostedCluster.PrepareIdenticalAsync(hosts: 7);
        Host[] clients = [.. cluster.Hosts.Except(cluster.Members)];
        cluster.StartInstances(cluster.Members);
        await cluster.WaitReadyAsync();
        await using var load = new DiaryLoad(cluster);
        await load.WaitAnsweringAsync();

        await StepAsync("a rolling deploy", RollAsync);
        await StepAsync("a rolling deploy with a surge of two clients", async () =>
        {
            await StartAsync(clients[..2]);
            await RollAsync();
            await StopAsync(clients[..2]);
        });
        await StepAsync("3 to 7 to 3 instances", async () =>
        {
            await StartAsync(clients);
            await load.WaitAnsweringAsync(clients);
            await StopAsync(clients);
        });
        await StepAsync("a member with an empty disk", async () =>
        {
            await StopAsync(cluster.Members[0]);
            cluster.EraseDisk(cluster.Members[0]);
            await StartAsync(cluster.Members[0]);

            // The store now works only with the new member's vote.
            await StopAsync(cluster.Members[1]);
            await load.WaitAnsweringAsync();
            await StartAsync(cluster.Members[1]);
        });

        Assert.Empty(await load.FindLossesAsync());
        Assert.Empty(Confirmation.FindTwoOwners(Confirmation.ReadAll(cluster.ReadLogs())));
        Assert.Single(Sighting.FindClusters(Sighting.ReadAll(cluster.ReadLogs())));
        output.WriteLine($"The journal has all {load.Acknowledged} acknowledged events, and no node was downed.");
        cluster.KeepsFiles = false;

        async Task StepAsync(string name, Func<Task> step)
        {
            var since = Stopwatch.GetTimestamp();
            await step();
            await cluster.WaitReadyAsync();
            await load.WaitAnsweringAsync();
            output.WriteLine(
                $"{name} took {Stopwatch.GetElapsedTime(since).TotalSeconds:F0} s; the longest time for which an entity "
                    + $"did not answer was {load.LongestSilence(since).TotalSeconds:F1} s"
            );

            // Akka logs the first text for each node that is downed, whoever has decided that.
            Assert.DoesNotContain(cluster.ReadLogs(), line =>
                line.Contains("as [Down]") || line == FacadeProtocol.DownedLine
            );
        }

        async Task RollAsync()
        {
            foreach (var member in cluster.Members.Reverse())
            {
                await StopAsync(member);
                await StartAsync(member);
            }
        }

        async Task StartAsync(params Host[] hosts)
        {
            cluster.StartInstances(hosts);
            await cluster.WaitReadyAsync();
            load.UseRunningNodes();
        }

        Task StopAsync(params Host[] hosts)
        {
            var stopped = cluster.StopInstancesAsync(Signals.Terminate, hosts);
            load.UseRunningNodes();
            return stopped;
        }
    }
}
