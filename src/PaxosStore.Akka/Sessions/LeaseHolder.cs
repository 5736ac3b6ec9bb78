using Akka.Actor;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>A singleton manager or a shard: the actor that holds a lease for the actors below it.</summary>
internal sealed class LeaseHolder
{
    private readonly ActorRefWithCell _actor;
    private readonly ClusterProps _props;

    private LeaseHolder(ActorRefWithCell actor)
    {
        _actor = actor;
        _props = new ClusterProps(actor.Underlying.Props);
    }

    public ActorPath Path => _actor.Path;

    public bool IsTerminated => _actor.Underlying.IsTerminated;

    public bool IsSingletonManager => _props.Kind == ClusterActorKind.SingletonManager;

    /// <summary>
    /// Tells apart the work that has one <see cref="LeaseName"/>. That name omits the role, and it is the same for the
    /// shard <c>b-1</c> of the type <c>a</c> and the shard <c>1</c> of the type <c>a-b</c>.
    /// </summary>
    public string Scope => LeaseKey.ScopeOf(_props.Role, IsSingletonManager ? null : Path.Parent.Name);

    /// <summary>The name that Akka gives to its lease.</summary>
    private string LeaseName =>
        IsSingletonManager
            ? LeaseKey.SingletonPrefix(Path.Address.System) + Path
            : LeaseKey.ShardPrefix(Path.Address.System) + Uri.UnescapeDataString($"{Path.Parent.Name}-{Path.Name}");

    /// <summary>Returns the actor that runs on this thread, if it is the manager or shard of the given lease.</summary>
    public static LeaseHolder? FindCurrent(string leaseName) =>
        ActorCell.GetCurrentSelfOrNoSender() is ActorRefWithCell actor
        && new LeaseHolder(actor) is { _props.Kind: ClusterActorKind.SingletonManager or ClusterActorKind.Shard } holder
        && holder.LeaseName == leaseName
            ? holder
            : null;

    /// <summary>Returns the actors that must stop when the lease is lost.</summary>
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
        new ClusterProps(actor.Underlying.Props).Kind == ClusterActorKind.HandOffStopper;
}
