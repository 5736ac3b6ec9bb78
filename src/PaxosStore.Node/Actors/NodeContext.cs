using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Diagnostics;
using PaxosStore.Node.Messages;
using PaxosStore.Node.Startup;
using PaxosStore.Node.Transport;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Holds the state shared by a node's actors: identity, clock, membership and the routes to all members.
/// </summary>
internal sealed class NodeContext
{
    // The configurations known at startup remain valid until the applied log catches up with them, because a new member
    // may load a snapshot that predates its membership.
    private sealed record Members(
        ImmutableArray<EffectiveConfiguration> Governing,
        ImmutableArray<EffectiveConfiguration> Known,
        ImmutableDictionary<NodeId, IActorRef[]> Routes
    )
    {
        public bool Has(NodeId node) =>
            Has(Governing, node)
            || (Governing[^1].Configuration.Version < Known[^1].Configuration.Version && Has(Known, node));

        private static bool Has(ImmutableArray<EffectiveConfiguration> governing, NodeId node)
        {
            foreach (var (_, configuration) in governing)
            {
                if (configuration.Find(node) is not null)
                {
                    return true;
                }
            }

            return false;
        }
    }

    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly IActorRef?[] _local = new IActorRef?[4];
    private readonly Lock _gate = new();
    private IActorRefProvider? _provider;
    private NodeIdentity _identity;
    private Members _members;
    private bool _mayVote;
    private long _lastWrite;

    /// <summary>
    /// Creates a context with a provisional identity from the settings. Startup replaces the identity.
    /// </summary>
    public NodeContext(NodeSettings settings, TimeProvider time, IMeterFactory? meters = null)
    {
        Metrics = new NodeMetrics(meters);
        Settings = settings;
        _time = time;
        _start = time.GetTimestamp();
        _identity = new NodeIdentity(settings.ClusterId, new NodeId(settings.MemberId), NodeIdentity.CreateRandomId());
        ImmutableArray<EffectiveConfiguration> first =
        [
            new EffectiveConfiguration(Slot.Zero.Next, NodeIdentity.FirstConfiguration(settings)),
        ];
        _members = new Members(first, first, ImmutableDictionary<NodeId, IActorRef[]>.Empty);
    }

    public NodeSettings Settings { get; }

    public NodeMetrics Metrics { get; }

    public PeerLinks? Links { get; set; }

    /// <summary>Overrides the members' addresses. Startup sets it before any role runs.</summary>
    public MovedMembers Moved
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = MovedMembers.None;

    /// <summary>Whether the identity is final. Until then the node must not speak as a member.</summary>
    public bool HasStarted
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public MemberHealth Health { get; } = new();

    public NodeIdentity Identity => Volatile.Read(ref _identity);

    public NodeId Self => Identity.Self;

    public ulong ClusterId => Identity.ClusterId;

    /// <summary>The configurations that govern the slots after the applied ones.</summary>
    public ImmutableArray<EffectiveConfiguration> Governing => Volatile.Read(ref _members).Governing;

    /// <summary>The newest applied configuration.</summary>
    public Configuration Newest => Governing[^1].Configuration;

    /// <summary>
    /// Gets the monotonic time since startup, including any time for which the process was suspended.
    /// </summary>
    public TimeSpan Elapsed => _time.GetElapsedTime(_start);

    public Instant Now => new(Elapsed, _time.GetUtcNow().ToUnixTimeMilliseconds());

    /// <summary>
    /// Whether this node is admitted to vote. A node that lost journal records serves reads, but votes only after the
    /// other voters have reported their state.
    /// </summary>
    public bool MayVote
    {
        get => Volatile.Read(ref _mayVote);
        set => Volatile.Write(ref _mayVote, value);
    }

    /// <summary>The sequence number of the last durable journal write, or 0 if none is known yet.</summary>
    public long LastWrite
    {
        get => Volatile.Read(ref _lastWrite);
        set => Volatile.Write(ref _lastWrite, value);
    }

    /// <summary>Whether a planned stop has begun. Losing the leader is then no reason for a warning.</summary>
    public bool IsStopping
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Sets the identity determined at startup.</summary>
    public void SetIdentity(NodeIdentity identity) => Volatile.Write(ref _identity, identity);

    /// <summary>Lets the node send messages through this ActorSystem.</summary>
    public void Connect(ActorSystem system)
    {
        _provider = ((ExtendedActorSystem)system).Provider;
        SetConfigurations(Governing);
    }

    /// <summary>Sets the configurations that the node starts with.</summary>
    /// <param name="governing">The configurations of the journal.</param>
    /// <param name="salvaged">The newest configuration of a damaged journal that was just set aside, or null.</param>
    public void SetStartupConfigurations(ImmutableArray<EffectiveConfiguration> governing, Configuration? salvaged)
    {
        // All members that the new journal starts with may have been replaced, so the node must reach the later ones.
        var known =
            salvaged?.Version > governing[^1].Configuration.Version
                ? governing.Add(new EffectiveConfiguration(Slot.End, salvaged))
                : governing;
        lock (_gate)
        {
            Volatile.Write(ref _members, new Members(governing, known, AddRoutes(known)));
        }
    }

    /// <summary>
    /// Sets the governing configurations and adds routes to their members. Routes to removed members remain, so that
    /// they can be notified. A route is an actor path without a UID, so it also reaches a restarted process. A role
    /// actor must never be recreated within one ActorSystem, because the receiver caches the resolved path.
    /// </summary>
    public void SetConfigurations(ImmutableArray<EffectiveConfiguration> governing)
    {
        lock (_gate)
        {
            Volatile.Write(ref _members, _members with { Governing = governing, Routes = AddRoutes(governing) });
        }
    }

    /// <summary>The root actor of the node at a peer URL.</summary>
    public IActorRef RootAt(Uri url) => _provider!.ResolveActorRef(Root(url).ToString());

    /// <summary>The actor of a role of the node at a peer URL.</summary>
    public IActorRef RoleAt(Uri url, Role role) =>
        _provider!.ResolveActorRef((Root(url) / GetActorName(role)).ToString());

    public void Register(Role role, IActorRef actor) => _local[(int)role] = actor;

    /// <summary>Ticks all roles at once, so that an idle node wakes only once per heartbeat interval.</summary>
    public ITimer StartTicks()
    {
        var interval = Settings.HeartbeatInterval;
        return _time.CreateTimer(_ => TickRoles(), null, interval, interval);
    }

    /// <summary>Creates a stopped timer that sends a <see cref="Tick"/> to an actor.</summary>
    public ITimer CreateTickTimer(IActorRef actor)
    {
        var never = Timeout.InfiniteTimeSpan;
        return _time.CreateTimer(_ => actor.Tell(Tick.Instance, ActorRefs.NoSender), null, never, never);
    }

    public static string GetActorName(Role role) =>
        role switch
        {
            Role.Proposer => "proposer",
            Role.Acceptor => "acceptor",
            Role.Learner => "learner",
            _ => AkkaNames.FacadeActor,
        };

    /// <summary>
    /// Sends the messages, local ones first, so that the local roles work while the rest are transmitted.
    /// </summary>
    public void Send(IReadOnlyList<Outgoing> messages)
    {
        for (var i = 0; i < messages.Count; i++)
        {
            if (messages[i].To == Self)
            {
                Send(messages[i]);
            }
        }

        // The serializer encodes a PeerMessage once, so all receivers of a message share one.
        PeerMessage? last = null;
        for (var i = 0; i < messages.Count; i++)
        {
            var message = messages[i];
            if (message.To == Self)
            {
                continue;
            }

            if (!ReferenceEquals(last?.Message, message.Message))
            {
                last = Wrap(message.Message);
            }

            Send(message, last!);
        }
    }

    public void Send(Outgoing message) => Send(message, Wrap(message.Message));

    /// <summary>Tells the proposer that the process at an address seems to have ended.</summary>
    public void OnPeerDown(Address address)
    {
        foreach (var (peer, roles) in Volatile.Read(ref _members).Routes)
        {
            if (roles[0].Path.Address is var route && (route.Host, route.Port) == (address.Host, address.Port))
            {
                Send(new Outgoing(Self, Role.Proposer, new PeerDown(peer)));
            }
        }
    }

    /// <summary>Forwards a message to another role of this node.</summary>
    public void Forward(object message, Role role) => _local[(int)role]?.Tell(message, ActorRefs.NoSender);

    /// <summary>
    /// Returns whether a message comes from a member of this cluster. Some messages from removed members are also
    /// accepted, so that they can learn of their removal.
    /// </summary>
    public bool Accepts(PeerMessage message)
    {
        if (message.ClusterId != ClusterId)
        {
            return false;
        }

        if (message.From == Self)
        {
            return true;
        }

        var members = Volatile.Read(ref _members);
        return members.Has(message.From)
            || (
                message.Message is Probe or Fetch or Ping or SnapshotRequest or NotMember
                && members.Routes.ContainsKey(message.From)
            );
    }

    private void TickRoles()
    {
        foreach (var role in _local)
        {
            role?.Tell(Tick.Instance, ActorRefs.NoSender);
        }
    }

    private void Send(Outgoing message, PeerMessage wrapped)
    {
        if (Target(message) is not { } target)
        {
            return;
        }

        if (message.To != Self && Links is not null)
        {
            Links.Send(target, wrapped);
        }
        else
        {
            target.Tell(wrapped, ActorRefs.NoSender);
        }
    }

    private PeerMessage Wrap(Message message) => new(ClusterId, Self, message);

    private IActorRef? Target(Outgoing message)
    {
        if (message.To == Self)
        {
            return _local[(int)message.Role];
        }

        return Volatile.Read(ref _members).Routes.TryGetValue(message.To, out var roles)
            ? roles[(int)message.Role]
            : null;
    }

    private ImmutableDictionary<NodeId, IActorRef[]> AddRoutes(ImmutableArray<EffectiveConfiguration> configurations)
    {
        var routes = _members.Routes;
        foreach (var member in configurations.SelectMany(g => g.Configuration.Members))
        {
            if (member.Id != Self && Uri.TryCreate(Moved.AddressOf(member), UriKind.Absolute, out var url))
            {
                routes = routes.SetItem(member.Id, [.. RolesAt(url)]);
            }
        }

        return routes;
    }

    private IEnumerable<IActorRef> RolesAt(Uri url) => Enum.GetValues<Role>().Select(role => RoleAt(url, role));

    private ActorPath Root(Uri url) =>
        new RootActorPath(new Address(_provider!.DefaultAddress.Protocol, AkkaNames.SystemName, url.Host, url.Port))
        / "user"
        / AkkaNames.RootActor;
}
