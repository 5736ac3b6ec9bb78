using Xunit;
using Xunit.Abstractions;

namespace Shop.Scenarios;

public sealed class PartitionSpec(ITestOutputHelper output) : ShopSpec(output)
{
    [Fact]
    public Task The_majority_takes_over_from_an_isolated_node_which_downs_itself_on_its_return() =>
        RunAsync(async () =>
        {
            await AwaitMembersAsync(First, Second, Third);
            var oldToken = await AwaitBillingAsync(First);
            await EnterBarrierAsync("first bills");

            await RunOnAsync(() => TestConductor.PartitionAsync([First], [Second, Third]), First);
            await RunOnAsync(() => TestConductor.CutOffFromStoreAsync(First), First);
            Assert.True(await AwaitBillingAsync(Second, Third) > oldToken);
            await EnterBarrierAsync("taken over");

            await RunOnAsync(() => TestConductor.ReconnectToStoreAsync(First), First);
            await AwaitConditionAsync("first is down", () => !NodeOf(First).IsRunning);
            await RunOnAsync(() => AwaitRemovedAsync(First), Second, Third);
        });
}
