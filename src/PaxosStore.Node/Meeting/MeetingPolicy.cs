using System.Collections.Immutable;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Formats;

namespace PaxosStore.Node.Meeting;

/// <summary>Why a member stops for good after it has met another cluster.</summary>
internal enum Displacement
{
    /// <summary>A recovery or an offline restore has made a successor of its cluster.</summary>
    Superseded,

    /// <summary>It has founded a cluster under the name and the address of another cluster's voter.</summary>
    FoundedTwice,
}

/// <summary>A member's verdict on itself.</summary>
/// <param name="Cause">Why it stops.</param>
/// <param name="ClusterId">The other cluster.</param>
/// <param name="PeerUrl">The peer URL of a member of that cluster.</param>
internal sealed record Displaced(Displacement Cause, ulong ClusterId, string PeerUrl)
    : INoSerializationVerificationNeeded;

/// <summary>What a member does after a message of a meeting.</summary>
/// <param name="Notices">The messages to send, with the peer URLs of their receivers.</param>
/// <param name="Stop">Why the member stops afterward, or null.</param>
internal sealed record MeetingStep(ImmutableArray<(string To, Superseded Notice)> Notices, Displaced? Stop = null)
{
    public static MeetingStep None { get; } = new([]);
}

/// <summary>
/// Decides which side stops when two clusters meet at one address (tests/Models/meeting.pml). It is a pure function of
/// what the member knows.
/// <para>
/// Every member keeps claiming the addresses of its peers. Of two clusters of one lineage, the earlier one stops. Of
/// two unrelated ones, a founder stops whose name and address belong to a voter of the other.
/// </para>
/// </summary>
internal sealed record MeetingPolicy
{
    public required ulong ClusterId { get; init; }

    public required Lineage Lineage { get; init; }

    public required string Token { get; init; }

    public required string Name { get; init; }

    public required string PeerUrl { get; init; }

    /// <summary>Whether this member was in the first configuration of its cluster.</summary>
    public required bool IsFounder { get; init; }

    /// <summary>The other members of the newest configuration, with the addresses at which they run.</summary>
    public required ImmutableArray<Member> Peers { get; init; }

    /// <summary>Returns the name that a member has published, or null.</summary>
    public required Func<MemberId, string?> NameOf { get; init; }

    /// <summary>The claims to send, each to its <see cref="AddressClaim.Address"/>.</summary>
    public IEnumerable<AddressClaim> Claims =>
        ClaimedPeers.Select(peer => new AddressClaim(
            ClusterId,
            Lineage,
            Token,
            PeerUrl,
            peer.Address,
            peer.Kind == MemberKind.Voter ? NameOf(peer.Id) ?? "" : ""
        ));

    private IEnumerable<Member> ClaimedPeers => Peers.Where(peer => peer.Directory is not null);

    /// <summary>
    /// Handles another member's claim to this member's address. Such a claim stops only this member, because it may
    /// come from a copy whose host has since joined the original.
    /// </summary>
    public MeetingStep OnClaim(AddressClaim claim)
    {
        if (claim.ClusterId == ClusterId)
        {
            return MeetingStep.None;
        }

        if (claim.Lineage.Root != Lineage.Root)
        {
            return IsFounder && claim.Token == Token && claim.VoterName == Name
                ? new MeetingStep([], new Displaced(Displacement.FoundedTwice, claim.ClusterId, claim.SenderUrl))
                : MeetingStep.None;
        }

        return (Lineage.Order, ClusterId).CompareTo((claim.Lineage.Order, claim.ClusterId)) > 0
            ? new MeetingStep([(claim.SenderUrl, new Superseded(claim.ClusterId, ClusterId, claim.Address))])
            : new MeetingStep([], new Displaced(Displacement.Superseded, claim.ClusterId, claim.SenderUrl));
    }

    /// <summary>
    /// Handles the answer to a claim, or a peer's copy of one. A former member may still claim an address that the
    /// cluster has given away, so the receiver must claim it too.
    /// </summary>
    public MeetingStep OnSuperseded(Superseded notice) =>
        notice.ClusterId == ClusterId && ClaimedPeers.Any(peer => peer.Address == notice.Address)
            ? new MeetingStep(
                [.. ClaimedPeers.Where(peer => peer.Address != notice.Address).Select(peer => (peer.Address, notice))],
                new Displaced(Displacement.Superseded, notice.SuccessorId, notice.Address)
            )
            : MeetingStep.None;
}
