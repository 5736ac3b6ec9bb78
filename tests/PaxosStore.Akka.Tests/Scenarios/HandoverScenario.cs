using Akka.Cluster;

namespace PaxosStore.AkkaNet.Tests.Scenarios;

public sealed class HandoverScenario : ShopScenario
{
    [Fact]
    public async Task A_singleton_keeps_its_lease_until_it_has_stopped()
    {
        await StartClusterAsync(2);
        var leaver = SingletonHolder;
        var successor = Nodes.Single(node => node != leaver);
        var lastWrite = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        leaver.LocalSingleton.Tell(new Job(WriteDuringHandoverAsync));

        await leaver.StopAsync();

        Assert.True(await lastWrite.Task.WaitAsync(MaxWait));
        await AwaitWorkingAsync([successor]);

        async Task WriteDuringHandoverAsync(LeaseClaim claim, IPaxosStoreClient store)
        {
            // By now the manager has asked for the release. The writes go on long enough for that to take effect.
            await EventuallyAsync(() => leaver.Cluster.SelfMember.Status == MemberStatus.Exiting);
            var isGranted = true;
            for (var i = 0; i < 20; i++)
            {
                await Task.Delay(100);
                var write = Transaction.If(claim.Guard).Then(Operation.Put("total", $"{i}"));
                isGranted &= (await store.CommitAsync(write)).Succeeded && claim.IsHeld;
            }

            lastWrite.SetResult(isGranted);
        }
    }

    [Fact]
    public async Task A_singleton_that_had_stopped_when_its_lease_was_lost_restarts_under_a_new_lease()
    {
        await StartClusterAsync(1);
        var singleton = await Nodes[0].LocalSingleton.ResolveOne(MaxWait);
        await singleton.GracefulStop(MaxWait);

        await Store.DeleteAsync(KeyRange.Prefix("akka/leases/shop-singleton-akka://shop/user/"));

        await EventuallyAsync("the singleton works again", () => Resources[ShopNode.Singleton].Accepted.Length > 1);
        var isHeld = new TaskCompletionSource<bool>();
        Nodes[0].LocalSingleton.Tell(new Job(CheckAsync));
        Assert.True(await isHeld.Task.WaitAsync(MaxWait));

        async Task CheckAsync(LeaseClaim claim, IPaxosStoreClient store) =>
            isHeld.SetResult((await store.CommitAsync(Transaction.If(claim.Guard))).Succeeded);
    }
}
