using PaxosStore.Formats;

namespace PaxosStore.Node.Wire;

/// <summary>Tells the process at an address that the sender's cluster has a member there.</summary>
/// <param name="ClusterId">The sender's cluster.</param>
/// <param name="Lineage">That cluster's lineage.</param>
/// <param name="Token">That cluster's token.</param>
/// <param name="SenderUrl">The sender's peer URL.</param>
/// <param name="Address">The claimed peer URL.</param>
internal sealed record AddressClaim(ulong ClusterId, Lineage Lineage, string Token, string SenderUrl, string Address)
{
    /// <summary>The name of the member at the address; empty if it has published none.</summary>
    public string MemberName { get; init; } = "";

    /// <summary>Whether the sender votes.</summary>
    public bool IsFromVoter { get; init; }

    /// <summary>Whether the sender knows a leader, so that its cluster runs and its member list is recent.</summary>
    public bool HasLeader { get; init; }

    /// <summary>The order of the sender's predecessor if only that had a member at the address, or else null.</summary>
    public long? InheritedFrom { get; init; }
}

/// <summary>Tells a member that a successor of its cluster runs at one of that cluster's addresses.</summary>
/// <param name="ClusterId">The cluster that must stop.</param>
/// <param name="SuccessorId">The successor.</param>
/// <param name="Address">The peer URL at which both have a member.</param>
/// <param name="IsInherited">Whether the address is one of their common predecessor instead.</param>
internal sealed record Superseded(ulong ClusterId, ulong SuccessorId, string Address, bool IsInherited = false);
