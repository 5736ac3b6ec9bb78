using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Diagnostics;
using PaxosStore.Node.Messages;
using PaxosStore.Node.Options;
using PaxosStore.Node.Startup;
using PaxosStore.Node.Transport;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Actors;

/// <summary>
/// Holds the state shared by a node's actors: identity, clock, membership and the routes to all members.
/// </summary>
internal sealed class NodeContext
{
    // Bounds the routes to senders that no known configuration lists.
    private const int MaxRoutes = 1024;

    private sealed record Members(
        ImmutableArray<EffectiveConfiguration> Governing,
        ImmutableDictionary<NodeId, Route> Routes
    );

    /// <summary>The roles of a peer, at the address that a configuration of that version lists.</summary>
    private sealed record Route(IActorRef[] Roles, long Version);

    private readonly TimeProvider _time;
    private readonly long _start;
    private readonly string _peerUrl;
    private readonly IActorRef?[] _local = new IActorRef?[4];
    private readonly Lock _gate = new();
    private IActorRefProvider? _provider;
    private NodeIdentity _identity;
    private Members _members;
    private bool _mayVote;
    private long _lastWrite;
    private long _doneVersion;

    /// <summary>
    /// Creates a context with a provisional identity from the settings. Startup replaces the identity.
    /// </summary>
    public NodeContext(NodeSettings settings, TimeProvider time, IMeterFactory? meters = null)
    {
        Metrics = new NodeMetrics(meters);
        Settings = settings;
        _time = time;
        _start = time.GetTimestamp();
        _peerUrl = NodeSettings.FormatUrl(settings.AdvertisePeerUrl);
        _identity = new NodeIdentity(ClusterId: 0, new NodeId(settings.MemberId), NodeIdentity.CreateRandomId());
        ImmutableArray<EffectiveConfiguration> first =
        [
            new EffectiveConfiguration(Slot.Zero.Next, NodeIdentity.FirstConfiguration(settings)),
        ];
        _members = new Members(first, ImmutableDictionary<NodeId, Route>.Empty);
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

    /// <summary>Whether this node is a voter, and the change that made it one is done.</summary>
    public bool MayVote
    {
        get => Volatile.Read(ref _mayVote);
        set => Volatile.Write(ref _mayVote, value);
    }

    /// <summary>The highest configuration version that is known to be done; see <see cref="Confirm"/>.</summary>
    public long DoneVersion => Volatile.Read(ref _doneVersion);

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

    /// <summary>Whether the directory is marked as outdated, so that the next start replaces the member.</summary>
    public bool IsOutdated
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <inheritdoc cref="MemberReport.RequestsAuthOff"/>
    public bool RequestsAuthOff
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

    /// <summary>Raises <see cref="DoneVersion"/>.</summary>
    public void RecordDone(long version)
    {
        lock (_gate)
        {
            Volatile.Write(ref _doneVersion, Math.Max(_doneVersion, version));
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
            Volatile.Write(ref _members, new Members(governing, AddRoutes(governing)));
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
        foreach (var (peer, (roles, _)) in Volatile.Read(ref _members).Routes)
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
    /// Returns whether a message comes from this cluster, and remembers how to answer a sender that is unknown or has
    /// moved. A node that has missed a membership change may need that sender for a quorum.
    /// </summary>
    public bool Accepts(PeerMessage message)
    {
        if (message.ClusterId != ClusterId)
        {
            return false;
        }

        if (message.SenderUrl.Length == 0 || message.From == Self)
        {
            return true;
        }

        AddRoute(message.From, message.SenderUrl, message.SenderVersion);
        if (
            message.SenderVersion <= Newest.Version
            && Newest.Find(message.From) is { } member
            && Moved.AddressOf(member) != message.SenderUrl
        )
        {
            // The position of a copy's journal would make the original look outdated.
            Links?.OnOtherAddress(member, message.SenderUrl);
            return message.Message is not JournalReport;
        }

        return true;
    }

    /// <summary>Returns whether a governing configuration lists a node.</summary>
    public bool IsMember(NodeId node) => Governing.Nodes().Contains(node);

    private void AddRoute(NodeId peer, string peerUrl, long version)
    {
        lock (_gate)
        {
            var routes = _members.Routes;
            var isNewer = routes.TryGetValue(peer, out var known) ? version > known.Version : routes.Count < MaxRoutes;
            if (isNewer && OptionValue.ParseUrl(peerUrl) is { } url)
            {
                Volatile.Write(
                    ref _members,
                    _members with
                    {
                        Routes = routes.SetItem(peer, CreateRoute(url, version)),
                    }
                );
            }
        }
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

    private PeerMessage Wrap(Message message)
    {
        if (!PeerMessage.NeedsSenderUrl(message))
        {
            return new PeerMessage(ClusterId, Self, message);
        }

        var newest = Newest;
        var version = newest.Find(Self)?.Address == _peerUrl ? newest.Version : 0;
        return new PeerMessage(ClusterId, Self, message) { SenderUrl = _peerUrl, SenderVersion = version };
    }

    private IActorRef? Target(Outgoing message)
    {
        if (message.To == Self)
        {
            return _local[(int)message.Role];
        }

        return Volatile.Read(ref _members).Routes.TryGetValue(message.To, out var route)
            ? route.Roles[(int)message.Role]
            : null;
    }

    /// <summary>
    /// A new member may load a snapshot with former addresses, which must not replace the current ones.
    /// </summary>
    private ImmutableDictionary<NodeId, Route> AddRoutes(ImmutableArray<EffectiveConfiguration> configurations)
    {
        var routes = _members.Routes;
        foreach (var (_, configuration) in configurations)
        {
            foreach (var member in configuration.Members.Where(member => member.Id != Self))
            {
                var isOutdated = routes.GetValueOrDefault(member.Id)?.Version > configuration.Version;
                if (!isOutdated && Uri.TryCreate(Moved.AddressOf(member), UriKind.Absolute, out var url))
                {
                    routes = routes.SetItem(member.Id, CreateRoute(url, configuration.Version));
                }
            }
        }

        return routes;
    }

    private Route CreateRoute(Uri url, long version) =>
        new([.. Enum.GetValues<Role>().Select(role => RoleAt(url, role))], version);

    private ActorPath Root(Uri url) =>
        new RootActorPath(new Address(_provider!.DefaultAddress.Protocol, AkkaNames.SystemName, url.Host, url.Port))
        / "user"
        / AkkaNames.RootActor;
}
