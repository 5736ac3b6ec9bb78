using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Event;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// The singletons, shards and daemons of one node. It stops those whose lease is lost, and tells the downing provider
/// whether the leases alone keep them from running twice.
/// </summary>
internal sealed class LeasedWork
{
    // An idle singleton may use this time for its termination message, for example to write what it has buffered.
    private static readonly TimeSpan MaxGrace = TimeSpan.FromSeconds(0.5);

    // After a pause or a revocation no time remains, but even an idle actor needs a moment to stop.
    private static readonly TimeSpan MinStopTime = TimeSpan.FromSeconds(0.5);

    private readonly ConcurrentDictionary<ActorPath, LeaseClaim> _claims = new();
    private readonly ActorSystem _system;
    private readonly WorkFinder _finder;
    private int _overruns;

    public LeasedWork(ExtendedActorSystem system)
    {
        _system = system;
        _finder = new WorkFinder(system, ReportIfUnleased);
        Log = Logging.GetLogger(system, typeof(PaxosLease));
    }

    /// <summary>The sorted paths of the singleton managers and shard regions that <see cref="LacksLease"/>.</summary>
    public IReadOnlyList<string> Unleased =>
        [.. FindUnleased().Select(work => work.Actor.Path.ToStringWithoutAddress()).Order(StringComparer.Ordinal)];

    /// <summary>The shortest margin that one of those managers uses instead of the downing provider's.</summary>
    public TimeSpan? ShortestOwnMargin => FindUnleased().Min(work => work.Props.OwnMargin);

    /// <summary>The shard regions of this node, and the proxies of regions.</summary>
    public IEnumerable<IActorRef> Regions =>
        _finder.Find().Where(work => work.Props.Kind != ClusterActorKind.SingletonManager).Select(work => work.Actor);

    /// <summary>True while an actor of a lost lease still runs, although another node may have that lease.</summary>
    public bool HasOverrun => Volatile.Read(ref _overruns) > 0;

    public ILoggingAdapter Log { get; }

    /// <summary>
    /// Whether these are the Props of a singleton manager, a shard region or a coordinator whose singleton or shards
    /// have no lease on the node's session.
    /// </summary>
    public bool LacksLease(Props props) =>
        new ClusterProps(props)
            is {
                Kind: ClusterActorKind.SingletonManager or ClusterActorKind.Region or ClusterActorKind.Coordinator
            } work
        && !IsOnSession(work.LeaseSection);

    /// <summary>Records the latest claim of a singleton manager or a shard.</summary>
    public void Add(LeaseHolder holder, LeaseClaim claim) => _claims[holder.Path] = claim;

    /// <summary>Returns the latest claim of the singleton or shard in which an actor runs.</summary>
    public LeaseClaim? ClaimOf(ActorPath actor) =>
        actor.Depth <= 1 ? null : _claims.GetValueOrDefault(actor.Parent) ?? ClaimOf(actor.Parent);

    /// <summary>
    /// Stops the actors of a lost lease, and returns whether there were any. Akka only sends them a message, which
    /// waits behind their mailboxes, and in a hand-over it does nothing at all.
    /// </summary>
    /// <param name="holder">The singleton manager or shard.</param>
    /// <param name="timeLeft">The time until another node may get the lease.</param>
    public async Task<bool> StopAsync(LeaseHolder holder, TimeSpan timeLeft)
    {
        var workers = holder.FindWorkers();
        var stopped = Task.WhenAll(workers.Select(worker => worker.WatchAsync()));
        var grace = holder.IsSingletonManager ? Min(timeLeft / 3, MaxGrace) : TimeSpan.Zero;
        if (await EndsWithinAsync(stopped, grace).ConfigureAwait(false))
        {
            return workers.Length > 0;
        }

        Array.ForEach(workers, StopWithChildren);
        if (!await EndsWithinAsync(stopped, Max(timeLeft - grace, MinStopTime)).ConfigureAwait(false))
        {
            Interlocked.Increment(ref _overruns);
            Log.Warning(
                "{0} has lost its lease, but one of its actors is still in a handler, so another node may run the same "
                    + "work. Pass LeaseClaim.Lost to long work, and guard its writes with LeaseClaim.Guard.",
                holder.Path
            );
            await stopped.ConfigureAwait(false);
            Interlocked.Decrement(ref _overruns);
        }

        return true;
    }

    // An actor stops its children only after its current handler, and they would work on until then.
    private static void StopWithChildren(ActorRefWithCell actor)
    {
        actor.Stop();
        foreach (var child in actor.Children.OfType<ActorRefWithCell>())
        {
            StopWithChildren(child);
        }
    }

    private static async Task<bool> EndsWithinAsync(Task task, TimeSpan limit)
    {
        await task.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }

    private static TimeSpan Min(TimeSpan a, TimeSpan b) => a < b ? a : b;

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;

    private IEnumerable<FoundWork> FindUnleased() => _finder.Find().Where(work => work.LacksLease);

    // A section with another time to live gets a session of its own, by which nobody judges this node.
    private bool IsOnSession(string? section)
    {
        var root = _system.Settings.Config;
        var lease = section is null
            ? null
            : root.GetConfig(section)?.WithFallback(root.GetConfig("akka.coordination.lease"));
        return lease?.GetOptional("lease-class") is { } type
            && Type.GetType(type) == typeof(PaxosLease)
            && lease.GetTimeSpan("heartbeat-timeout") == root.GetTimeSpan($"{PaxosLease.ConfigPath}.heartbeat-timeout");
    }

    private bool ReportIfUnleased(IActorRef actor, Props props)
    {
        var lacksLease = LacksLease(props);
        if (lacksLease && _system.Settings.Config.GetBoolean("akka.paxos-store.downing.trust-leases"))
        {
            Log.Warning(
                "{0} has no lease on this node's session, so its takeovers wait for a safety margin. To give it one, "
                    + "call WithLeaseSettings on its settings with the section {1}, or start from "
                    + "ClusterSingletonManagerSettings.Create(system) or ClusterShardingSettings.Create(system).",
                actor.Path,
                PaxosLease.ConfigPath
            );
        }

        return lacksLease;
    }
}
