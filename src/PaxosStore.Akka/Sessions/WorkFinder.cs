using Akka.Actor;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>A running singleton manager, shard region or proxy of a region.</summary>
internal sealed record FoundWork(ActorRefWithCell Actor, ClusterProps Props, bool LacksLease);

/// <summary>
/// Finds the singleton managers and shard regions of a node. HOCON can't tell whether they have leases, because their
/// settings may have been built in code, and Akka has no list of them. So this walks the tree of actors.
/// </summary>
/// <param name="system">The node.</param>
/// <param name="judge">Returns whether an actor lacks a lease. It is called once for each.</param>
internal sealed class WorkFinder(ExtendedActorSystem system, Func<IActorRef, Props, bool> judge)
{
    // Entities and the children of singletons are skipped, so most nodes have far fewer actors than this. A larger tree
    // takes several calls.
    private const int MaxActorsPerCall = 2000;

    private readonly object _gate = new();
    private readonly Queue<ActorRefWithCell> _unvisited = new();
    private readonly Dictionary<IActorRef, FoundWork> _found = [];

    /// <summary>Continues the walk, and returns what it has found so far.</summary>
    public FoundWork[] Find()
    {
        lock (_gate)
        {
            if (_unvisited.Count == 0)
            {
                _unvisited.Enqueue(system.Provider.SystemGuardian);
                _unvisited.Enqueue(system.Provider.Guardian);
            }

            for (var i = 0; i < MaxActorsPerCall && _unvisited.TryDequeue(out var actor); i++)
            {
                Visit(actor);
            }

            foreach (var ended in _found.Values.Where(work => work.Actor.Underlying.IsTerminated))
            {
                _found.Remove(ended.Actor);
            }

            return [.. _found.Values];
        }
    }

    private void Visit(ActorRefWithCell actor)
    {
        var props = actor.Underlying.Props;
        var cluster = new ClusterProps(props);
        if (cluster.Kind == ClusterActorKind.Other)
        {
            foreach (var child in actor.Children.OfType<ActorRefWithCell>())
            {
                _unvisited.Enqueue(child);
            }
        }
        else if (!_found.ContainsKey(actor) && !actor.Underlying.IsTerminated)
        {
            _found[actor] = new FoundWork(actor, cluster, judge(actor, props));
        }
    }
}
