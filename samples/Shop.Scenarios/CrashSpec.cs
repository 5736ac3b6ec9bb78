using Xunit;
using Xunit.Abstractions;

namespace Shop.Scenarios;

public sealed class CrashSpec(ITestOutputHelper output) : ShopSpec(output)
{
    [Fact]
    public Task Another_node_bills_after_a_crash_and_the_crashed_node_rejoins() =>
        RunAsync(async () =>
        {
            await AwaitMembersAsync(First, Second, Third);
            var oldToken = await AwaitBillingAsync(First);
            await EnterBarrierAsync("first bills");

            await RunOnAsync(() => TestConductor.CrashAsync(First), Second);
            Assert.True(await AwaitBillingAsync(Second, Third) > oldToken);
            await EnterBarrierAsync("taken over");

            await RunOnAsync(() => TestConductor.StartAsync(First), Second);
            await EnterBarrierAsync("restarted");

            await AwaitMembersAsync(First, Second, Third);
        });
}
