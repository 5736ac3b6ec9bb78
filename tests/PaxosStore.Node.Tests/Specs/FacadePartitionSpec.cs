using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Cluster;
using Akka.Configuration;
using Akka.TestKit;
using Akka.TestKit.Xunit2;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;
using PaxosStore.Node.Tests.Specs.Kit;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.Specs;

/// <summary>
/// Each role is a node of an application's Akka cluster, and has a facade actor. The store is outside of that cluster,
/// in memory behind the real gRPC API. Nobody is downed here; the scenarios of <c>Akka.Tests</c> cover that.
/// </summary>
[Trait("Kind", "Scenario")]
public sealed class FacadePartitionSpec(ITestOutputHelper output) : MultiNodeSpec(output), IAsyncLifetime
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(60);

    private readonly ConcurrentDictionary<RoleName, ActorSystem> _systems = new();
    private readonly ConcurrentDictionary<RoleName, CompareAndSetReply> _claims = new();
    private ApiHost _store = null!;

    private Cluster Cluster => Cluster.Get(SystemOf(Myself));

    private IActorRef Facade => PaxosStoreExtension.Get(SystemOf(Myself)).Facade;

    [Fact]
    [Trait("Suite", "Long")]
    public Task Both_sides_of_a_partition_of_an_Akka_cluster_agree_on_one_owner_of_a_job() =>
        RunAsync(async () =>
        {
            await RunOnAsync(() => Cluster.JoinAsync(Cluster.SelfAddress), First);
            await EnterBarrierAsync("seed node up");

            await RunOnAsync(() => Cluster.JoinAsync(AddressOf(First)), Second, Third);
            await ExpectReachableAsync(First, Second, Third);
            var subscriber = await SubscribeAsync("job/owner");
            await EnterBarrierAsync("cluster up");

            await RunOnAsync(() => TestConductor.BlackholeAsync(Third, Myself, Direction.Both), First, Second);
            await RunOnAsync(() => ExpectReachableAsync(First, Second), First, Second);
            await RunOnAsync(() => ExpectReachableAsync(Third), Third);
            await EnterBarrierAsync("partitioned");

            await ClaimAsync("job/owner");
            await RunOnAsync(() => ExpectNoAnswerAsync(Third), First);
            await EnterBarrierAsync("claimed");

            var winner = Assert.Single(_claims, claim => claim.Value.Succeeded).Key;
            Assert.Equal(winner.Name, _claims[Myself].Current?.Value.ToString());
            Assert.Equal(winner.Name, (await subscriber.ExpectMsgAsync<Changed>(MaxWait)).Entry.Value.ToString());
            Log($"learns from its subscription that {winner} owns the job");
            await EnterBarrierAsync("one owner");

            await RunOnAsync(() => TestConductor.PassThroughAsync(Third, Myself, Direction.Both), First, Second);
            await ExpectReachableAsync(First, Second, Third);
            await EnterBarrierAsync("healed");

            await RunOnAsync(() => UseFacadeOfAsync(Third), First);
        });

    public async Task InitializeAsync()
    {
        _store = await ApiHost.StartAsync();
        var config = ConfigurationFactory
            .ParseString(
                $$"""
                akka.loglevel = OFF
                akka.stdout-loglevel = OFF
                akka.logger-startup-timeout = 60s
                akka.actor { provider = cluster, creation-timeout = 60s }
                akka.remote.startup-timeout = 60s
                akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0, applied-adapters = [trttl] }
                akka.cluster.downing-provider-class = ""
                akka.coordinated-shutdown.run-by-actor-system-terminate = off
                akka.test.testkit.startup-timeout = 60s
                akka.paxos-store { endpoints = ["{{_store.Endpoint}}"], request-timeout = 60s }
                """
            )
            .WithFallback(PaxosStoreExtension.DefaultConfig);
        await Task.WhenAll(Roles.Select(role => Task.Run(() => _systems[role] = ActorSystem.Create("shop", config))));
    }

    public async Task DisposeAsync()
    {
        await Task.WhenAll(_systems.Keys.Select(StopAsync));
        await _store.DisposeAsync();
    }

    protected internal override ActorSystem SystemOf(RoleName node) => _systems[node];

    protected internal override Task StopAsync(RoleName node) => SystemOf(node).Terminate();

    private Address AddressOf(RoleName node) => Cluster.Get(SystemOf(node)).SelfAddress;

    private ActorSelection FacadeOf(RoleName node) =>
        SystemOf(Myself).ActorSelection(Facade.Path.ToStringWithAddress(AddressOf(node)));

    private TestProbe CreateTestProbe() => new(SystemOf(Myself), new XunitAssertions());

    private async Task ExpectReachableAsync(params RoleName[] nodes)
    {
        var names = string.Join(", ", nodes);
        await Poll.UntilAsync($"{Myself} reaches exactly {names}", () =>
        {
            var state = Cluster.State;
            var reachable = state
                .Members.Except(state.Unreachable)
                .Where(node => node.Status == Akka.Cluster.MemberStatus.Up);
            return reachable.Select(node => node.Address).ToHashSet().SetEquals(nodes.Select(AddressOf));
        });
        Log($"sees these nodes of its Akka cluster: {names}");
    }

    private async Task<TestProbe> SubscribeAsync(string key)
    {
        var probe = CreateTestProbe();
        probe.Send(Facade, new Subscribe(key));
        await probe.ExpectMsgAsync<Subscribed>(MaxWait);
        return probe;
    }

    private async Task ClaimAsync(string key)
    {
        var reply = await Facade.AskAsync(new CompareAndSet(key, ExpectedRevision: 0, Myself.Name), MaxWait);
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
            var probe = CreateTestProbe();
            probe.Send(facade, new Subscribe($"key/{i}"));
            probe.Send(facade, new Put($"key/{i}", "value"));
            await probe.ExpectMsgAsync<Subscribed>(MaxWait);
            var change = await probe.FishForMessageAsync<Changed>(_ => true, MaxWait);
            Assert.Equal($"key/{i}", change.Entry.Key.ToString());
        }

        Log($"subscribes and writes through the facade of {node}, and is told of each write");
    }
}
