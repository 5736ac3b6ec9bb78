using Akka.Cluster.Sharding;
using Akka.Cluster.Tools.Singleton;
using Akka.Coordination;
using Akka.TestKit.TestActors;
using PaxosStore.AkkaNet.Tests.Support;

namespace PaxosStore.AkkaNet.Tests.Leases;

/// <summary>Tests that a node knows whether all its singletons and shards have leases on its session.</summary>
[Trait("Suite", "Long")]
public sealed class UnleasedWorkTests : WorkTestKit
{
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(3);

    [Fact]
    public async Task Usual_singletons_regions_daemons_and_proxies_are_leased()
    {
        var node = await StartNodeAsync(
            $"akka.cluster.sharded-daemon-process.sharding.use-lease = {PaxosLease.ConfigPath}"
        );
        var usual = ClusterSharding.Get(node).Settings;
        var unleased = new ClusterShardingSettings(
            null,
            false,
            "",
            "",
            TimeSpan.Zero,
            StateStoreMode.DData,
            usual.TuningParameters,
            usual.CoordinatorSingletonSettings
        );
        StartSingleton(node, ReporterProps());
        await StartRegionAsync(node, "orders", BlackHoleActor.Props);
        await ClusterSharding.Get(node).StartProxyAsync("far", "other", HashCodeMessageExtractor.Create(1, _ => null));
        ShardedDaemonProcess.Get(node).Init("pump", 1, _ => BlackHoleActor.Props);
        Assert.Empty(WorkOf(node).Unleased);
        Assert.Equal(
            ["farProxy", "orders", "sharded-daemon-process-pump"],
            WorkOf(node).Regions.Select(region => region.Path.Name).Order()
        );

        await StartRegionAsync(node, "bare", BlackHoleActor.Props, unleased);
        Assert.Equal(["/system/sharding/bare"], WorkOf(node).Unleased);
        Assert.Null(WorkOf(node).ShortestOwnMargin);
        Assert.True(await CoordinatorLacksLeaseAsync("bare"));
        Assert.False(await CoordinatorLacksLeaseAsync("orders"));

        async Task<bool> CoordinatorLacksLeaseAsync(string type)
        {
            var path = $"akka://My-Shop/system/sharding/{type}Coordinator/singleton/coordinator";
            var provider = ((ExtendedActorSystem)node).Provider;
            await EventuallyAsync(() => provider.ResolveActorRef(path) is ActorRefWithCell);
            return WorkOf(node).LacksLease(((ActorRefWithCell)provider.ResolveActorRef(path)).Underlying.Props);
        }
    }

    [Fact]
    public async Task A_manager_without_a_lease_is_found_among_many_actors_and_named_once()
    {
        var node = await StartNodeAsync(
            $"""
            akka.paxos-store.downing.trust-leases = on
            akka.cluster.downing-provider-class = "{PaxosDowningProvider.ClassName}"
            """
        );
        var warnings = WarningsOf(node);
        for (var i = 0; i < 5000; i++)
        {
            node.ActorOf(Props.Empty);
        }

        var parent = node.ActorOf(Props.Create<Parent>(), "parent");
        parent.Tell(ManagerProps(node, lease: null));
        await EventuallyAsync(() => WorkOf(node).Unleased is ["/user/parent/manager"]);
        Assert.All(Enumerable.Range(0, 20), _ => Assert.Equal(Margin, WorkOf(node).ShortestOwnMargin));

        node.Stop(parent);
        await EventuallyAsync(() => WorkOf(node).Unleased is []);
        node.Log.Log(Akka.Event.LogLevel.WarningLevel, cause: null, "end");
        await EventuallyAsync(() => warnings.Contains("end"));
        var warning = Assert.Single(warnings, warning => warning.Contains("no lease"));
        Assert.Contains("/user/parent/manager", warning);
        Assert.Contains("ClusterSingletonManagerSettings.Create", warning);
    }

    [Theory]
    [InlineData("15s", true)]
    [InlineData("30s", false)]
    public async Task A_lease_with_a_section_of_its_own_counts_if_it_shares_the_session(string time, bool isLeased)
    {
        var node = await StartNodeAsync(
            $$"""
            own-lease {
              lease-class = "PaxosStore.AkkaNet.PaxosLease, PaxosStore.Akka"
              heartbeat-timeout = {{time}}
              heartbeat-interval = 1s
            }
            """
        );

        node.ActorOf(ManagerProps(node, new LeaseUsageSettings("own-lease", TimeSpan.FromSeconds(1))));

        Assert.Equal(isLeased, WorkOf(node).Unleased is []);
    }

    private static Props ManagerProps(ActorSystem node, LeaseUsageSettings? lease) =>
        ClusterSingletonManager.Props(
            BlackHoleActor.Props,
            new ClusterSingletonManagerSettings("singleton", null, Margin, TimeSpan.FromSeconds(1), lease, false)
        );

    private sealed class Parent : ReceiveActor
    {
        public Parent() => Receive<Props>(props => Context.ActorOf(props, "manager"));
    }
}
