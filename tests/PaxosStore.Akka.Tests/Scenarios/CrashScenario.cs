using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

public sealed class CrashScenario : ShopScenario
{
    [Fact]
    public async Task The_majority_survives_a_crash_of_the_node_that_decided_about_the_previous_crash()
    {
        await StartClusterAsync(4);
        var first = SingletonHolder;
        var before = (await Store.GetAsync("akka/clusters/shop/roster"))!;

        await FreezeAsync(first);
        using var timeout = new CancellationTokenSource(MaxWait);
        var caller = await Store
            .WatchAsync(before.Key, before.ModRevision + 1, timeout.Token)
            .Select(change => change.Entry.Value.ReadJson(DowningJson.Default.Roster)!.Caller)
            .FirstAsync(name => name is not null);
        var second = Nodes.Single(node => caller!.Contains($":{node.Address.Port}#", StringComparison.Ordinal));
        await EventuallyAsync("the first node is removed", () => second.Cluster.State.Members.Count == 3);
        await FreezeAsync(second);

        await AwaitWorkingAsync([.. Nodes.Except([first, second])]);
    }
}
