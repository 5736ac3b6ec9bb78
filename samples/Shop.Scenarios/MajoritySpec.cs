using Akka.Hosting;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;
using PaxosStore.Embedded;
using PaxosStore.TestKit;
using Shop.Application;
using Xunit;
using Xunit.Abstractions;

namespace Shop.Scenarios;

/// <summary>Runs the shop as <c>samples/Shop.Embedded</c> does: each node is also a member of the store.</summary>
public sealed class MajoritySpec(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    [Fact]
    public Task Two_crashes_stop_the_writes_and_a_restart_brings_them_back() =>
        RunAsync(async () =>
        {
            await AwaitMembersAsync(First, Second, Third);
            await AwaitStoreAsync();
            await EnterBarrierAsync("three members");

            await RunOnAsync(() => TestConductor.CrashAsync(Third), Third);
            await EnterBarrierAsync("one crash");

            await RunOnAsync(() => AwaitConditionAsync("its node still writes", WritesAsync), First);
            await RunOnAsync(() => TestConductor.CrashAsync(Second), First);
            await RunOnAsync(() => AwaitConditionAsync("its writes fail", async () => !await WritesAsync()), First);
            await EnterBarrierAsync("two crashes, and no majority");

            await RunOnAsync(() => TestConductor.StartAsync(Second), Second);
            await RunOnAsync(() => AwaitConditionAsync("its node writes again", WritesAsync), First, Second);
        });

    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node)
    {
        builder.Services.AddPaxosStore();
        builder.Services.AddAkka("shop", akka => akka.WithPaxosStore().WithShop(builder.Configuration));
    }

    private async Task<bool> WritesAsync()
    {
        try
        {
            await PaxosStoreExtension.Get(Node.System).Facade.AskAsync(new Put($"stock/{Myself}", "42"));
            return true;
        }
        catch (PaxosStoreException e) when (e.Error == StoreError.Unavailable)
        {
            Log($"can't write: {e.Message}");
            return false;
        }
    }
}
