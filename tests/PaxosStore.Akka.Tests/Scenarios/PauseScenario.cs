namespace PaxosStore.AkkaNet.Tests.Scenarios;

public sealed class PauseScenario : ShopScenario
{
    // lease-majority forgets its decision after 40 seconds, and then lets the paused node down the others.
    private static readonly TimeSpan BeyondLeaseMajority = TimeSpan.FromSeconds(45);

    [Fact]
    public async Task A_node_that_wakes_long_after_its_removal_downs_itself_and_does_no_more_work()
    {
        await StartClusterAsync(3);
        var sleeper = SingletonHolder;
        var others = Nodes.Except([sleeper]).ToArray();

        await FreezeAsync(sleeper);
        await EventuallyAsync("the others remove the node", () => others[0].Cluster.State.Members.Count == 2);
        await Task.WhenAll(AwaitWorkingAsync(others), Task.Delay(BeyondLeaseMajority));
        sleeper.Link.Heal();
        sleeper.Pause.End();

        await EventuallyAsync("the node downs itself", () => sleeper.IsDown);
        await AwaitWorkingAsync(others);
        Assert.All(Resources.Values, resource => Assert.Equal(0, resource.Rejected));
    }
}
