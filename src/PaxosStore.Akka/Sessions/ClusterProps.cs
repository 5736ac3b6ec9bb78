using Akka.Actor;
using Akka.Coordination;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>Akka's actors that run work on a single node. Daemons are entities.</summary>
internal enum ClusterActorKind
{
    Other,
    SingletonManager,
    Region,
    RegionProxy,
    Coordinator,
    Shard,
    HandOffStopper,
}

/// <summary>Reads the kind and the settings of such an actor from its <see cref="Props"/>.</summary>
/// <remarks>
/// It goes by the names of types. Some of them are internal, and a reference to Akka.Cluster.Sharding would add LMDB to
/// applications that have no shards.
/// </remarks>
internal readonly struct ClusterProps(Props props)
{
    public ClusterActorKind Kind =>
        props.Type.FullName switch
        {
            "Akka.Cluster.Tools.Singleton.ClusterSingletonManager" => ClusterActorKind.SingletonManager,
            "Akka.Cluster.Sharding.ShardRegion" => HasEntities ? ClusterActorKind.Region : ClusterActorKind.RegionProxy,
            "Akka.Cluster.Sharding.DDataShardCoordinator" => ClusterActorKind.Coordinator,
            "Akka.Cluster.Sharding.PersistentShardCoordinator" => ClusterActorKind.Coordinator,
            "Akka.Cluster.Sharding.Shard" => ClusterActorKind.Shard,
            "Akka.Cluster.Sharding.ShardRegion+HandOffStopper" => ClusterActorKind.HandOffStopper,
            _ => ClusterActorKind.Other,
        };

    /// <summary>The section that configures the lease of the singleton or of the shards; null without one.</summary>
    public string? LeaseSection => (Setting("LeaseSettings") as LeaseUsageSettings)?.LeaseImplementation;

    public string Role => Setting("Role") as string ?? "";

    /// <summary>The margin of a singleton manager that does not use the downing provider's; otherwise null.</summary>
    public TimeSpan? OwnMargin => Setting("RemovalMargin") is TimeSpan { Ticks: > 0 } margin ? margin : null;

    private bool HasEntities => props.Arguments.Any(argument => argument is Func<string, Props>);

    private object? Setting(string name)
    {
        var settings = props.Arguments.FirstOrDefault(argument =>
            argument?.GetType().FullName
                is "Akka.Cluster.Tools.Singleton.ClusterSingletonManagerSettings"
                    or "Akka.Cluster.Sharding.ClusterShardingSettings"
        );

        // The singleton's settings have properties, and those of sharding have fields.
        var type = settings?.GetType();
        return type?.GetProperty(name)?.GetValue(settings) ?? type?.GetField(name)?.GetValue(settings);
    }
}
