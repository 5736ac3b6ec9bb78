namespace PaxosStore.AkkaNet.Tests.Scenarios;

public sealed class CrashScenario : ShopScenario
{
    [Fact]
    public async Task The_majority_survives_a_crash_of_the_node_that_decided_about_the_previous_crash()
    {
        await StartClusterAsync(4);
        var first = SingletonHolder;
        var known = await ReadRosterAsync();

        await FreezeAsync(first);
        var caller = await FirstCallerAsync(known.Version);
        var second = Nodes.Single(node => caller.Contains($":{node.Address.Port}#", StringComparison.Ordinal));
        await EventuallyAsync("the first node is removed", () => second.Cluster.State.Members.Count == 3);
        await FreezeAsync(second);

        await AwaitWorkingAsync([.. Nodes.Except([first, second])]);
    }

    private async Task<string> FirstCallerAsync(long afterVersion)
    {
        string? caller = null;
        await EventuallyAsync(async () =>
        {
            var roster = await ReadRosterAsync();
            caller = roster.Caller;
            return roster.Version > afterVersion && caller is not null;
        });
        return caller!;
    }
}
