using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Cluster.Hosting;
using Akka.Hosting;
using Akka.TestKit;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;
using Xunit.Abstractions;

namespace PaxosStore.MultiNode.Tests;

/// <summary>
/// Each role is a node of an application's Akka cluster, and has a facade actor. The store is outside of that cluster.
/// Nobody is downed here; the scenarios of <c>samples/Shop.Scenarios</c> and <c>Akka.Tests</c> cover that.
/// </summary>
[Trait("Kind", "Scenario")]
public sealed class FacadePartitionSpec(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    private const string Hocon = $"""
        akka.cluster.downing-provider-class = ""
        {Probes.Hocon}
        """;

    private readonly ConcurrentDictionary<RoleName, CompareAndSetReply> _claims = new();

    private IActorRef Facade => PaxosStoreExtension.Get(Node.System).Facade;

    [Fact]
    [Trait("Suite", "Long")]
    public Task Both_sides_of_a_partition_of_an_Akka_cluster_agree_on_one_owner_of_a_job() =>
        RunAsync(async () =>
        {
            await AwaitMembersAsync(First, Second, Third);
            var subscriber = await SubscribeAsync("job/owner");
            await EnterBarrierAsync("cluster up");

            await RunOnAsync(() => TestConductor.PartitionAsync([First, Second], [Third]), First);
            await RunOnAsync(() => AwaitMembersAsync(First, Second), First, Second);
            await RunOnAsync(() => AwaitMembersAsync(Third), Third);
            await EnterBarrierAsync("partitioned");

            await ClaimAsync("job/owner");
            await RunOnAsync(() => ExpectNoAnswerAsync(Third), First);
            await EnterBarrierAsync("claimed");

            var winner = Assert.Single(_claims, claim => claim.Value.Succeeded).Key;
            Assert.Equal(winner.Name, _claims[Myself].Current?.Value.ToString());
            Assert.Equal(winner.Name, (await subscriber.ExpectMsgAsync<Changed>(MaxWait)).Entry.Value.ToString());
            Log($"learns from its subscription that {winner} owns the job");
            await EnterBarrierAsync("one owner");

            await RunOnAsync(TestConductor.HealAsync, First);
            await AwaitMembersAsync(First, Second, Third);
            await EnterBarrierAsync("healed");

            await RunOnAsync(() => UseFacadeOfAsync(Third), First);
        });

    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node) =>
        builder.Services.AddAkka("shop", akka =>
            akka.WithClustering().WithPaxosStore().AddHocon(Hocon, HoconAddMode.Prepend)
        );

    private ActorSelection FacadeOf(RoleName node) =>
        Node.System.ActorSelection(Facade.Path.ToStringWithAddress(AddressOf(node)));

    private async Task<TestProbe> SubscribeAsync(string key)
    {
        var probe = Probes.Create(Node.System);
        probe.Send(Facade, new Subscribe(key));
        await probe.ExpectMsgAsync<Subscribed>(MaxWait);
        return probe;
    }

    private async Task ClaimAsync(string key)
    {
        var probe = Probes.Create(Node.System);
        probe.Send(Facade, new CompareAndSet(key, ExpectedRevision: 0, Myself.Name));
        var reply = await probe.ExpectMsgAsync<CompareAndSetReply>(MaxWait);
        _claims[Myself] = reply;
        Log($"asks its facade to create {key}, and {(reply.Succeeded ? "wins" : "loses")}");
    }

    private async Task ExpectNoAnswerAsync(RoleName node)
    {
        var failure = await Assert.ThrowsAsync<PaxosStoreException>(() =>
            FacadeOf(node).AskAsync(new Put("across", ""), TimeSpan.FromSeconds(0.5))
        );
        Assert.Equal(Outcome.Unknown, failure.Outcome);
        Log($"gets no answer from the facade of {node}, so the outcome of that write is unknown");
    }

    /// <summary>A put that overtook the subscription before it would be missed, or answered first.</summary>
    private async Task UseFacadeOfAsync(RoleName node)
    {
        var facade = await FacadeOf(node).ResolveOne(MaxWait);
        for (var i = 0; i < 10; i++)
        {
            var probe = Probes.Create(Node.System);
            probe.Send(facade, new Subscribe($"key/{i}"));
            probe.Send(facade, new Put($"key/{i}", "value"));
            await probe.ExpectMsgAsync<Subscribed>(MaxWait);
            var change = await probe.FishForMessageAsync<Changed>(_ => true, MaxWait);
            Assert.Equal($"key/{i}", change.Entry.Key.ToString());
        }

        Log($"subscribes and writes through the facade of {node}, and is told of each write");
    }
}
