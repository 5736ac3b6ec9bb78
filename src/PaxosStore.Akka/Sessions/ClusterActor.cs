using Akka.Actor;
using Akka.Coordination;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// One of Akka's actors that run work on a single node: a singleton manager, a shard region or a shard. Coordinators
/// are singletons, and daemons are entities.
/// </summary>
/// <remarks>
/// It is recognized by its <see cref="Props"/>, and by the names of types. Some of those types are internal, and a
/// reference to Akka.Cluster.Sharding would add LMDB to applications that have no shards.
/// </remarks>
internal sealed class ClusterActor
{
    private const string ManagerType = "Akka.Cluster.Tools.Singleton.ClusterSingletonManager";
    private const string ManagerSettingsType = "Akka.Cluster.Tools.Singleton.ClusterSingletonManagerSettings";
    private const string RegionType = "Akka.Cluster.Sharding.ShardRegion";
    private const string ShardType = "Akka.Cluster.Sharding.Shard";
    private const string ShardingSettingsType = "Akka.Cluster.Sharding.ClusterShardingSettings";
    private const string HandOffStopperType = "Akka.Cluster.Sharding.ShardRegion+HandOffStopper";

    private readonly ActorRefWithCell _actor;
    private readonly Props _props;

    private ClusterActor(ActorRefWithCell actor, Props props)
    {
        _actor = actor;
        _props = props;
    }

    public ActorPath Path => _actor.Path;

    public bool IsTerminated => _actor.Underlying.IsTerminated;

    public bool IsSingletonManager => _props.Type.FullName == ManagerType;

    /// <summary>The section of its lease, or null if it has none.</summary>
    public string? LeaseSection => (Setting("LeaseSettings") as LeaseUsageSettings)?.LeaseImplementation;

    /// <summary>The name that Akka gives to the lease of a manager or a shard.</summary>
    public string LeaseName =>
        IsSingletonManager
            ? $"{Path.Address.System}-singleton-{Path}"
            : $"{Path.Address.System}-shard-{Uri.UnescapeDataString($"{Path.Parent.Name}-{Path.Name}")}";

    /// <summary>
    /// Tells apart the work that has one <see cref="LeaseName"/>. That name omits the role, and it is the same for the
    /// shard <c>b-1</c> of the type <c>a</c> and the shard <c>1</c> of the type <c>a-b</c>.
    /// </summary>
    public string Scope =>
        Uri.EscapeDataString(Setting("Role") as string ?? "") + (IsSingletonManager ? "" : $"/{Path.Parent.Name}");

    /// <summary>Returns null for all other actors, and for the proxy of a region.</summary>
    public static ClusterActor? Of(IActorRef? actor)
    {
        if (actor is not ActorRefWithCell { Underlying.Props: { } props } local)
        {
            return null;
        }

        var runsWork = props.Type.FullName switch
        {
            ManagerType or ShardType => true,
            RegionType => props.Arguments.Any(argument => argument is Func<string, Props>),
            _ => false,
        };
        return runsWork ? new ClusterActor(local, props) : null;
    }

    /// <summary>Returns the actors that must stop when the lease of a manager or a shard is lost.</summary>
    public ActorRefWithCell[] FindWorkers()
    {
        var children = _actor.Children.OfType<ActorRefWithCell>().ToArray();
        if (IsSingletonManager)
        {
            // The manager's other child has a generated name.
            return Array.FindAll(children, child => !child.Path.Name.StartsWith('$'));
        }

        // In a hand-off, the stopper tells the coordinator when the entities are gone. If it stopped with its shard,
        // the coordinator would wait a minute for that message.
        return children.Any(IsHandOffStopper) ? Array.FindAll(children, child => !IsHandOffStopper(child)) : [_actor];
    }

    private static bool IsHandOffStopper(ActorRefWithCell actor) =>
        actor.Underlying.Props.Type.FullName == HandOffStopperType;

    private object? Setting(string name)
    {
        var settings = _props.Arguments.FirstOrDefault(argument =>
            argument?.GetType().FullName is ManagerSettingsType or ShardingSettingsType
        );

        // The singleton's settings have properties, and those of sharding have fields.
        var type = settings?.GetType();
        return IsSingletonManager
            ? type?.GetProperty(name)!.GetValue(settings)
            : type?.GetField(name)!.GetValue(settings);
    }
}
