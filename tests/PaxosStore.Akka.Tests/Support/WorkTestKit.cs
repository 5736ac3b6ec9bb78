using System.Collections.Concurrent;
using Akka.Cluster.Sharding;
using Akka.Cluster.Tools.Singleton;
using Akka.Event;
using PaxosStore.AkkaNet.Sessions;
using AkkaCluster = Akka.Cluster.Cluster;

namespace PaxosStore.AkkaNet.Tests.Support;

/// <summary>A test of singletons and shards under leases. Its nodes never down each other.</summary>
public abstract class WorkTestKit : StoreTestKit
{
    /// <summary>The termination message. <see cref="Reporter"/> reports it, and does not stop.</summary>
    protected const string Finish = "finish";

    // No timeout of Akka stops an actor within a test.
    private const string NodeConfig = $$"""
        akka.loglevel = WARNING
        akka.stdout-loglevel = OFF
        akka.loggers = ["Akka.Event.TraceLogger, Akka"]
        akka.actor.provider = cluster
        akka.remote.dot-netty.tcp { hostname = 127.0.0.1, port = 0 }
        akka.coordinated-shutdown.run-by-actor-system-terminate = off
        akka.coordinated-shutdown.phases.cluster-exiting.timeout = 10m
        akka.cluster {
          downing-provider-class = ""
          gossip-interval = 100ms
          leader-actions-interval = 100ms
          periodic-tasks-initial-delay = 10ms
          singleton { use-lease = {{PaxosLease.ConfigPath}}, lease-retry-interval = 100ms }
          sharding { use-lease = {{PaxosLease.ConfigPath}}, lease-retry-interval = 100ms }
          sharding { state-store-mode = ddata, retry-interval = 100ms, handoff-timeout = 10m }
        }
        """;

    private protected static LeasedWork WorkOf(ActorSystem node) => PaxosStoreExtension.Get(node).Work;

    protected static IActorRef StartSingleton(ActorSystem node, Props props, string? role = null) =>
        node.ActorOf(
            ClusterSingletonManager.Props(props, Finish, ClusterSingletonManagerSettings.Create(node).WithRole(role)),
            "cleanup"
        );

    /// <summary>Starts a region that takes each string for the ID of a shard and of its only entity.</summary>
    protected static Task<IActorRef> StartRegionAsync(
        ActorSystem node,
        string type,
        Props props,
        ClusterShardingSettings? settings = null
    )
    {
        var sharding = ClusterSharding.Get(node);
        settings ??= sharding.Settings;
        var allocation = sharding.DefaultShardAllocationStrategy(settings);
        return sharding.StartAsync(type, props, settings, new OneEntityPerShard(), allocation, Finish);
    }

    protected static ConcurrentQueue<string> WarningsOf(ActorSystem node)
    {
        ConcurrentQueue<string> warnings = [];
        node.EventStream.Subscribe(node.ActorOf(Props.Create<WarningRecorder>(warnings)), typeof(Warning));
        return warnings;
    }

    /// <summary>Starts a node that joins the given one, or else is a cluster of its own.</summary>
    protected async Task<ActorSystem> StartNodeAsync(string hocon = "", ActorSystem? seed = null)
    {
        var node = StartSystem($"{NodeConfig}\n{hocon}");
        node.Settings.InjectTopLevelFallback(
            ClusterSharding.DefaultConfig().WithFallback(ClusterSingleton.DefaultConfig())
        );
        await AkkaCluster.Get(node).JoinAsync(AkkaCluster.Get(seed ?? node).SelfAddress).WaitAsync(MaxWait);
        return node;
    }

    protected Props ReporterProps() => Props.Create<Reporter>(TestActor);

    /// <summary>Waits for the start of a <see cref="Reporter"/>, and skips all other reports.</summary>
    protected async Task<Started> ExpectStartAsync() => (Started)await FishForMessageAsync(report => report is Started);

    protected async Task ExpectReportAsync(object expected) => await FishForMessageAsync(expected.Equals);

    protected sealed record Started(IActorRef Actor, LeaseClaim Claim);

    /// <summary>Reports its start and each message. It runs a message that is an action.</summary>
    protected sealed class Reporter : ReceiveActor
    {
        public Reporter(IActorRef test)
        {
            test.Tell(new Started(Self, PaxosLease.Of(Context)));
            Receive<Action<IActorContext>>(action => action(Context));
            ReceiveAny(test.Tell);
        }
    }

    private sealed class WarningRecorder : ReceiveActor
    {
        public WarningRecorder(ConcurrentQueue<string> warnings) =>
            Receive<Warning>(warning => warnings.Enqueue($"{warning.Message}"));
    }

    private sealed class OneEntityPerShard() : HashCodeMessageExtractor(maxNumberOfShards: 1)
    {
        public override string? EntityId(object message) => message as string;

        public override string ShardId(string entityId, object? messageHint = null) => entityId;
    }
}
