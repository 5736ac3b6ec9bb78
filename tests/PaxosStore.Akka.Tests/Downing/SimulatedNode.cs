using PaxosStore.AkkaNet.Downing;

namespace PaxosStore.AkkaNet.Tests.Downing;

/// <summary>One process in the simulation: the real participant, and a model of Akka.Cluster's state.</summary>
internal sealed class SimulatedNode(int host, int uid, Timing timing)
{
    public int Host => host;

    public string Name { get; } = $"host-{host}#{uid}";

    public Participant Participant => field ??= new Participant(Name, timing.Settings);

    public Timing Timing => timing;

    /// <summary>The nodes that gossip has told this node about, and those among them that are downed.</summary>
    public HashSet<SimulatedNode> Known { get; } = [];

    public HashSet<SimulatedNode> Downed { get; } = [];

    public IEnumerable<SimulatedNode> Members => Known.Except(Downed);

    /// <summary>The time of each member's last heartbeat.</summary>
    public Dictionary<SimulatedNode, TimeSpan> HeardAt { get; } = [];

    /// <summary>The members that this node checks and does not hear. Gossip tells the other nodes about them.</summary>
    public HashSet<SimulatedNode> Complaints { get; set; } = [];

    /// <summary>Whether the node embeds a voter of the store.</summary>
    public bool IsVoter { get; set; }

    /// <summary>The end of a silence of the node's connection to the store.</summary>
    public TimeSpan StoreSilentUntil { get; set; }

    /// <summary>How long the failure detector waits for a heartbeat.</summary>
    public TimeSpan Patience { get; init; }

    /// <summary>The start of this node's clock, which no other node shares.</summary>
    public TimeSpan ClockOffset { get; init; }

    /// <summary>The result of a read that is on its way to the node.</summary>
    public Reading? Reading { get; set; }

    /// <summary>The node's latest session, and when it has sent its last confirmed renewal.</summary>
    public (long Id, TimeSpan RenewedAt)? Session { get; set; }

    /// <summary>When this node has learned that a member, or the node itself, is downed.</summary>
    public Dictionary<SimulatedNode, TimeSpan> DownedAt { get; } = [];

    public TimeSpan PausedUntil { get; set; }

    public bool HasStore { get; set; } = true;

    public bool IsCrashed { get; set; }

    public bool IsDown => Downed.Contains(this);

    public bool IsAlive => !IsCrashed && !IsDown;

    /// <summary>The node that has started this node's cluster; null until this node has joined one.</summary>
    public SimulatedNode? Origin { get; set; }

    public long? SessionAt(TimeSpan now) =>
        Session is var (id, renewedAt) && now - renewedAt < timing.TimeToLive * 0.85 ? id : null;

    public bool MayHoldLeasesAt(TimeSpan now) =>
        SessionAt(now) is { } session && session == Participant.AdmittedSession;

    public override string ToString() => Name;
}
