using Akka.Actor;
using Akka.Event;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// Finds the singleton managers and shard regions that have no lease on the node's session. HOCON can't tell, because
/// their settings may have been built in code, and Akka has no list of them. So this walks the tree of actors.
/// </summary>
internal sealed class UnleasedWork(ExtendedActorSystem system)
{
    // Entities and the children of singletons are skipped, so most nodes have far fewer actors than this. A larger tree
    // takes several calls.
    private const int MaxActorsPerCall = 2000;

    private readonly object _gate = new();
    private readonly Queue<IActorRef> _unvisited = new();
    private readonly Dictionary<IActorRef, ClusterActor> _found = [];
    private readonly Dictionary<string, bool> _isOnSessionBySection = [];

    /// <summary>Continues the walk, and returns whether an actor that it has found is still running.</summary>
    public bool Search()
    {
        lock (_gate)
        {
            if (_unvisited.Count == 0)
            {
                _unvisited.Enqueue(system.SystemGuardian);
                _unvisited.Enqueue(system.Guardian);
            }

            for (var i = 0; i < MaxActorsPerCall && _unvisited.TryDequeue(out var actor); i++)
            {
                Visit(actor);
            }

            foreach (var (actor, _) in _found.Where(found => found.Value.IsTerminated))
            {
                _found.Remove(actor);
            }

            return _found.Count > 0;
        }
    }

    private void Visit(IActorRef actor)
    {
        if (ClusterActor.Of(actor) is not { } work)
        {
            foreach (var child in (actor as ActorRefWithCell)?.Children ?? [])
            {
                _unvisited.Enqueue(child);
            }
        }
        else if (!work.IsTerminated && !IsOnSession(work.LeaseSection) && _found.TryAdd(actor, work))
        {
            Report(work);
        }
    }

    private bool IsOnSession(string? section)
    {
        if (section is null)
        {
            return false;
        }

        if (!_isOnSessionBySection.TryGetValue(section, out var isOnSession))
        {
            // A section with another time to live gets a session of its own, by which nobody judges this node.
            var root = system.Settings.Config;
            var lease = root.GetConfig(section)?.WithFallback(root.GetConfig("akka.coordination.lease"));
            _isOnSessionBySection[section] = isOnSession =
                lease?.GetOptional("lease-class") is { } type
                && Type.GetType(type) == typeof(PaxosLease)
                && lease.GetTimeSpan("heartbeat-timeout")
                    == root.GetTimeSpan($"{PaxosLease.ConfigPath}.heartbeat-timeout");
        }

        return isOnSession;
    }

    private void Report(ClusterActor work)
    {
        if (system.Settings.Config.GetBoolean("akka.paxos-store.downing.trust-leases"))
        {
            Logging
                .GetLogger(system, typeof(PaxosLease))
                .Warning(
                    "{0} has no lease on this node's session, so takeovers from this node wait for a safety margin. To "
                        + "give it one, start its settings from {1}.Create(system), or call WithLeaseSettings with {2}.",
                    work.Path,
                    work.IsSingletonManager ? "ClusterSingletonManagerSettings" : "ClusterShardingSettings",
                    PaxosLease.ConfigPath
                );
        }
    }
}
