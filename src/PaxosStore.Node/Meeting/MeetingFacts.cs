using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Formats;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Meeting;

/// <summary>What a member knows of itself and its cluster at one step of a <see cref="ClusterMeeting"/>.</summary>
internal sealed record MeetingFacts
{
    public required ulong ClusterId { get; init; }

    public required Lineage Lineage { get; init; }

    public required string Token { get; init; }

    public required string Name { get; init; }

    public required string PeerUrl { get; init; }

    /// <summary>Whether this member was in the first configuration of its cluster.</summary>
    public required bool IsFounder { get; init; }

    public required bool IsVoter { get; init; }

    public required bool HasLeader { get; init; }

    /// <summary>Whether this member knows of chosen slots that it has not applied.</summary>
    public required bool IsBehind { get; init; }

    /// <summary>The other members of the newest configuration.</summary>
    public required ImmutableArray<Member> Peers { get; init; }

    /// <summary>Returns what a member has published, or null.</summary>
    public required Func<MemberId, MemberAttributes?> AttributesOf { get; init; }
}
