using PaxosStore.Testing;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Availability;

/// <summary>
/// Verifies that membership changes under load cause no lost writes, stale reads or long write outages.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public class MembershipTests(ITestOutputHelper output)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <summary>In the full profile, writes may wait three election timeouts at most.</summary>
    [SkippableFact]
    public async Task Adding_replacing_and_removing_members_loses_no_writes()
    {
        var recorder = new HistoryRecorder();
        await using var cluster = await TestCluster.StartAsync("membership", size: 1, "--snapshot-count", "500");
        await cluster.RunAsync(async () =>
        {
            await using var watches = new WatchRecorders(cluster);
            await RunUnderLoadAsync(cluster, recorder, seed: 11, async (membership, step) =>
            {
                await GrowAsync(cluster, membership, step, size: 3);
                await ReplaceEachAsync(cluster, membership, step);
                await GrowAsync(cluster, membership, step, size: 5);
            });
            await RunUnderLoadAsync(cluster, recorder, seed: 12, (membership, step) =>
                ShrinkAsync(cluster, membership, step)
            );
            await watches.AssertCompleteAsync(await cluster.DumpAsync(), Timeout);
        });
    }

    /// <summary>Adds members one at a time. Every second member joins as a learner and is then promoted.</summary>
    private static async Task GrowAsync(TestCluster cluster, Membership membership, Func<Task> step, int size)
    {
        while (cluster.Members.Length < size)
        {
            await membership.AddAsync(learner: cluster.Members.Length % 2 == 1);
            await step();
        }
    }

    /// <summary>Replaces every member, including the leader, with a new member whose data directory is empty.</summary>
    private static async Task ReplaceEachAsync(TestCluster cluster, Membership membership, Func<Task> step)
    {
        foreach (var old in cluster.Members)
        {
            await RemoveAsync(membership, old, cluster);
            await membership.AddAsync();
            await step();
        }
    }

    /// <summary>Removes the leader repeatedly until one member is left.</summary>
    private static async Task ShrinkAsync(TestCluster cluster, Membership membership, Func<Task> step)
    {
        while (cluster.Members.Length > 1)
        {
            await RemoveAsync(membership, cluster.Members[await cluster.LeaderAsync(Timeout)], cluster);
            await step();
        }
    }

    private static async Task RemoveAsync(Membership membership, MemberProcess member, TestCluster cluster)
    {
        var code = await membership.RemoveAsync(member);
        Assert.Contains("removed", member.LogSinceStart, StringComparison.Ordinal);
        if (!cluster.Target.IsEtcd)
        {
            Assert.NotEqual(0, code);
        }
    }

    private async Task RunUnderLoadAsync(
        TestCluster cluster,
        HistoryRecorder recorder,
        int seed,
        Func<Membership, Func<Task>, Task> changes
    )
    {
        WriteOutage outage;
        await using (var load = new LoadGenerator(cluster, recorder, seed, clients: 4))
        await using (var probe = new WriteProbe(cluster, recorder))
        {
            await load.WaitAcknowledgedAsync(100, Timeout);
            await changes(new Membership(cluster), () => load.WaitAcknowledgedAsync(100, Timeout));
            outage = await probe.StopAsync();
        }

        Measurements.Report(output, $"members changed ({cluster.Members.Length} now): {outage}");
        HistoryAssert.IsConsistent(recorder, await cluster.DumpAsync(), minAcknowledged: 400);
        Assert.InRange(outage.Milliseconds, 0, Profile.Choose(ci: 10_000, full: 1_800));
    }
}
