using Akka.Cluster;
using PaxosStore.AkkaNet.Messages;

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

    [Fact]
    public async Task A_subscription_on_another_node_reports_the_put_that_follows_it()
    {
        await StartClusterAsync(2);
        var path = Nodes[1].Facade.Path.ToStringWithAddress(Nodes[1].Address);
        var facade = await Nodes[0].System.ActorSelection(path).ResolveOne(MaxWait);
        var probe = CreateTestProbe(Nodes[0].System);
        Nodes[1].Link.Before = (method, token) =>
            method == nameof(IPaxosStoreClient.WatchAsync) ? Task.Delay(100, token) : Task.CompletedTask;

        for (var i = 0; i < 10; i++)
        {
            probe.Send(facade, new Subscribe($"key/{i}"));
            probe.Send(facade, new Put($"key/{i}", "value"));
            var change = await probe.FishForMessageAsync<Changed>(_ => true, MaxWait);
            Assert.Equal($"key/{i}", change.Entry.Key.ToString());
            probe.Reply(new Ack());
        }
    }
}
