using PaxosStore.Consensus;

namespace PaxosStore.Node.Joining;

/// <summary>The question that a node with an empty directory repeats to its peers.</summary>
/// <param name="Token">The node's cluster token.</param>
/// <param name="Name">The node's name.</param>
/// <param name="PeerUrl">The node's peer URL. Answers go there.</param>
/// <param name="Run">A random number that identifies the process.</param>
internal sealed record JoinRequest(string Token, string Name, string PeerUrl, ulong Run)
{
    /// <summary>The time on the node's own clock.</summary>
    public TimeSpan SentAt { get; init; }

    /// <summary>The ID of the cluster that the node would found, or null if it may only join.</summary>
    public ulong? Founds { get; init; }

    /// <summary>Whether the node permits a membership change on its behalf.</summary>
    public bool AllowsChange { get; init; }

    /// <summary>Whether the node wants to be added if the cluster does not know it.</summary>
    public bool WantsToBeAdded { get; init; }

    /// <summary>The configuration whose voters have agreed to a change. The leader then proposes it.</summary>
    public long? AgreedVersion { get; init; }
}

/// <summary>What a peer thinks of a <see cref="JoinRequest"/>.</summary>
internal enum JoinVerdict
{
    /// <summary>The peer's directory is empty too.</summary>
    Empty,

    /// <summary>The peer can't tell now. A majority of the others may decide without it.</summary>
    Undecided,

    /// <summary>The peer's cluster has no place for the node.</summary>
    NotMember,

    /// <summary>The node can't have the place that it asks for.</summary>
    Refused,

    /// <summary>The peer has recently heard from the member that the node would replace.</summary>
    Occupied,

    /// <summary>The peer agrees to a membership change that makes a place for the node.</summary>
    Agreed,

    /// <summary>The node's peer URL belongs to a new member that has never run, as far as the peer knows.</summary>
    Vacant,
}

/// <summary>The answer to a <see cref="JoinRequest"/>.</summary>
/// <param name="Run">That of the request.</param>
/// <param name="SentAt">That of the request.</param>
/// <param name="PeerUrl">The peer URL of the sender.</param>
/// <param name="Verdict">The sender's verdict.</param>
/// <param name="Reason">Explains the verdict to the operator.</param>
internal sealed record JoinAnswer(ulong Run, TimeSpan SentAt, string PeerUrl, JoinVerdict Verdict, string Reason)
{
    /// <summary>Whether the sender founds the same cluster, and does not know that the node has run before.</summary>
    public bool Vouches { get; init; }

    /// <summary>The sender's cluster; null if its directory is empty.</summary>
    public ClusterOutline? Cluster { get; init; }
}

/// <summary>A cluster as one of its members knows it.</summary>
/// <param name="Id">The ID of the cluster.</param>
/// <param name="Sender">That member.</param>
/// <param name="Start">The current configurations, as the beginning of a new member's log.</param>
internal sealed record ClusterOutline(ulong Id, NodeId Sender, LogBase Start)
{
    public Configuration Newest => Start.Configurations[^1].Configuration;
}
