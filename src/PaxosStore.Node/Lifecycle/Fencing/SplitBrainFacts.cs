using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Lifecycle.Fencing;

/// <summary>A member's knowledge of itself and its cluster when it applies the <see cref="SplitBrainRules"/>.</summary>
/// <param name="Generation">Its cluster.</param>
/// <param name="Name">Its name.</param>
/// <param name="PeerUrl">Its peer URL.</param>
/// <param name="Token">The token of its cluster.</param>
internal sealed record SplitBrainFacts(Generation Generation, string Name, string PeerUrl, string Token)
{
    /// <summary>Whether it is a voter in the newest configuration that it knows.</summary>
    public bool IsVoter { get; init; }

    /// <summary>Whether it bootstrapped an empty cluster because of its options alone, without a command.</summary>
    public bool IsBootstrappedByFlags { get; init; }

    /// <summary>Whether it knows a leader now.</summary>
    public bool HasLeader { get; init; }

    /// <summary>The last slot that it has applied.</summary>
    public long AppliedSlot { get; init; }

    /// <summary>Whether its process has not heard from a leader yet, and no operator has told it to go on.</summary>
    public bool IsCold { get; init; }

    /// <summary>The other members of the newest configuration that it knows.</summary>
    public ImmutableArray<KnownPeer> Peers { get; init; } = [];

    /// <summary>The members of earlier generations that have not confirmed that they are fenced.</summary>
    public ImmutableArray<FormerMember> FormerMembers { get; init; } = [];

    /// <summary>The reason why it is fenced, or null.</summary>
    public Fence? Fence { get; init; }
}

/// <summary>Another member, as the member list and the last calls show it.</summary>
/// <param name="Name">Its name.</param>
/// <param name="PeerUrl">Its address in the member list.</param>
/// <param name="Kind">Its kind.</param>
internal sealed record KnownPeer(string Name, string PeerUrl, MemberKind Kind)
{
    /// <summary>Whether it has ever started. Until then it has no data.</summary>
    public bool HasStarted { get; init; }

    /// <summary>Whether it has run at this address. An added or updated address may be a typing error.</summary>
    public bool HasRunThere { get; init; }

    /// <summary>Whether it answers as a member of this cluster, so that no other process has its address.</summary>
    public bool IsConnected { get; init; }

    /// <summary>The cluster that has answered the last call to its address; null if that call has failed.</summary>
    public Generation? LastAnswer { get; init; }
}
