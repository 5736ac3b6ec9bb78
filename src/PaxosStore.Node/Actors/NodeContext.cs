using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using System.Runtime.InteropServices;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Diagnostics;

namespace PaxosStore.Node.Actors;

/// <summary>Holds the state shared by a node's actors: its identity, its clock and the membership.</summary>
internal sealed class NodeContext
{
    private readonly TimeProvider _time;
    private readonly long _start;
    private NodeIdentity _identity;
    private volatile EffectiveConfiguration[] _governing;

    /// <summary>
    /// Creates a context with a provisional identity from the settings. Startup replaces the identity.
    /// </summary>
    public NodeContext(NodeSettings settings, TimeProvider time, IMeterFactory? meters = null)
    {
        Metrics = new NodeMetrics(meters);
        Settings = settings;
        _time = time;
        _start = time.GetTimestamp();
        _identity = new NodeIdentity(ClusterId: 0, new NodeId(settings.MemberId), NodeIdentity.CreateRandomId());
        _governing = [new EffectiveConfiguration(Slot.Zero.Next, NodeIdentity.FirstConfiguration(settings))];
        Routes = new Routes(this);
    }

    public NodeSettings Settings { get; }

    public NodeMetrics Metrics { get; }

    public Routes Routes { get; }

    public LocalStatus Status { get; } = new();

    public MemberHealth Health { get; } = new();

    public NodeIdentity Identity => Volatile.Read(ref _identity);

    public NodeId Self => Identity.Self;

    public ulong ClusterId => Identity.ClusterId;

    /// <summary>The configurations that govern the slots after the applied ones.</summary>
    public ImmutableArray<EffectiveConfiguration> Governing => ImmutableCollectionsMarshal.AsImmutableArray(_governing);

    /// <summary>The newest applied configuration.</summary>
    public Configuration Newest => Governing[^1].Configuration;

    /// <summary>
    /// Gets the monotonic time since startup, including any time for which the process was suspended.
    /// </summary>
    public TimeSpan Elapsed => _time.GetElapsedTime(_start);

    public Instant Now => new(Elapsed, _time.GetUtcNow().ToUnixTimeMilliseconds());

    /// <summary>Sets the identity determined at startup.</summary>
    public void SetIdentity(NodeIdentity identity) => Volatile.Write(ref _identity, identity);

    /// <summary>Sets the governing configurations, after their members have become reachable.</summary>
    public void SetConfigurations(ImmutableArray<EffectiveConfiguration> governing)
    {
        Routes.Add(governing);
        _governing = [.. governing];
    }

    /// <summary>Ticks all roles at once, so that an idle node wakes only once per heartbeat interval.</summary>
    public ITimer StartTicks()
    {
        var interval = Settings.HeartbeatInterval;
        return _time.CreateTimer(_ => Routes.TickRoles(), null, interval, interval);
    }

    /// <summary>Creates a stopped timer that sends a <see cref="Tick"/> to an actor.</summary>
    public ITimer CreateTickTimer(IActorRef actor)
    {
        var never = Timeout.InfiniteTimeSpan;
        return _time.CreateTimer(_ => actor.Tell(Tick.Instance, ActorRefs.NoSender), null, never, never);
    }

    /// <summary>Returns whether a governing configuration lists a node.</summary>
    public bool IsMember(NodeId node) => Governing.Nodes().Contains(node);
}
