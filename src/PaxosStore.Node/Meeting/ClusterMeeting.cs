using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Meeting;

/// <summary>Why a member stops after it has met another cluster.</summary>
internal enum Displacement
{
    /// <summary>A recovery or an offline restore has made a successor of its cluster.</summary>
    Superseded,

    /// <summary>It has founded a cluster under the name and the address of another cluster's member.</summary>
    FoundedTwice,
}

/// <summary>A member's verdict on itself. The member serves nothing from then on, also after a restart.</summary>
/// <param name="Cause">Why it stops.</param>
/// <param name="ClusterId">The other cluster.</param>
/// <param name="PeerUrl">The peer URL of a member of that cluster.</param>
/// <param name="IsFinal">Whether its process ends. Until then it keeps learning, which may end the verdict.</param>
internal sealed record Displaced(Displacement Cause, ulong ClusterId, string PeerUrl, bool IsFinal = true);

/// <summary>
/// Decides which side stops when two clusters meet at one address (tests/Models/meeting.pml). It is deterministic and
/// does no I/O.
/// <para>
/// Every member keeps claiming the addresses of its peers. Of two clusters of one lineage, the earlier one stops. Of
/// two unrelated ones, a founder stops whose name and address belong to a member of the older one.
/// </para>
/// <para>
/// Two successors of one cluster may share no address. So a member at an address of its predecessor claims the other
/// ones too, which concerns only a successor in the same position.
/// </para>
/// </summary>
/// <param name="options">The timeouts.</param>
internal sealed class ClusterMeeting(PaxosOptions options)
{
    // The time in which a member that has missed a removal can hear from its cluster.
    private const int ReviewInElections = 5;

    private (Superseded Notice, TimeSpan Since)? _review;

    /// <summary>Gets why the member must not serve, or null.</summary>
    public Displaced? Verdict { get; private set; }

    /// <summary>The messages to send, with the peer URLs of their receivers. The caller clears the list.</summary>
    public List<(string To, object Message)> Outbox { get; } = [];

    /// <summary>Sends the claims, and reviews a verdict that is not final. Call it first at the start.</summary>
    public void Tick(MeetingFacts member, TimeSpan now)
    {
        foreach (var peer in GetClaimedPeers(member))
        {
            var claim = new AddressClaim(member.ClusterId, member.Lineage, member.Token, member.PeerUrl, peer.Address)
            {
                MemberName = member.AttributesOf(peer.Id)?.Name ?? "",
                IsFromVoter = member.IsVoter,
                HasLeader = member.HasLeader,
            };
            Outbox.Add((peer.Address, claim));
        }

        foreach (var address in GetInheritedAddresses(member).Where(a => a != member.PeerUrl && !Claims(member, a)))
        {
            var claim = new AddressClaim(member.ClusterId, member.Lineage, member.Token, member.PeerUrl, address)
            {
                InheritedFrom = member.Lineage.Predecessor?.Order,
            };
            Outbox.Add((address, claim));
        }

        if (_review is not var (notice, since) || Verdict is not { IsFinal: false })
        {
            return;
        }

        if (!Concerns(member, notice))
        {
            _review = null;
            Verdict = null;
            return;
        }

        TellPeers(member, notice);
        var isCatchingUp = member.HasLeader && member.IsBehind;
        if (now - since >= ReviewInElections * options.ElectionTimeout && !isCatchingUp)
        {
            Verdict = Verdict with { IsFinal = true };
        }
    }

    /// <summary>Handles another member's claim to this member's address.</summary>
    public void OnClaim(MeetingFacts member, AddressClaim claim)
    {
        if (claim.ClusterId == member.ClusterId)
        {
            return;
        }

        var isRelated = claim.Lineage.Root == member.Lineage.Root;
        var isLater =
            isRelated && (member.Lineage.Order, member.ClusterId).CompareTo((claim.Lineage.Order, claim.ClusterId)) > 0;
        if (claim.InheritedFrom is { } order)
        {
            // An older backup may list an address that the predecessor gave up, so each must know the other's.
            var isSibling =
                order == member.Lineage.Predecessor?.Order && GetInheritedAddresses(member).Contains(claim.SenderUrl);
            if (isLater && isSibling && member.HasLeader)
            {
                var notice = new Superseded(claim.ClusterId, member.ClusterId, claim.Address, IsInherited: true);
                Outbox.Add((claim.SenderUrl, notice));
            }
        }
        else if (isLater)
        {
            Outbox.Add((claim.SenderUrl, new Superseded(claim.ClusterId, member.ClusterId, claim.Address)));
        }
        else if (FindCause(member, claim, isRelated) is { } cause)
        {
            Verdict = new Displaced(cause, claim.ClusterId, claim.SenderUrl);
        }
    }

    /// <summary>
    /// Handles the answer to a claim, or a peer's copy of one. The sender's member list may be old, so the receiver
    /// must claim the address too. Its own list may be old as well, so the verdict is not final yet.
    /// </summary>
    public void OnSuperseded(MeetingFacts member, Superseded notice, TimeSpan now)
    {
        if (Verdict is null && notice.ClusterId == member.ClusterId && Concerns(member, notice))
        {
            _review = (notice, now);
            Verdict = new Displaced(Displacement.Superseded, notice.SuccessorId, notice.Address, IsFinal: false);
            TellPeers(member, notice);
        }
    }

    /// <summary>
    /// Returns why a claim stops its receiver, or null. The last member of an abandoned cluster must not stop those
    /// that got its peers' hosts, so the sender needs a leader. Only a lone founder of an empty cluster gives way
    /// without one, and whatever the clocks say: a host that has lost its disk may have lost its time too.
    /// </summary>
    private static Displacement? FindCause(MeetingFacts member, AddressClaim claim, bool isRelated)
    {
        if (!claim.IsFromVoter)
        {
            return null;
        }

        if (isRelated)
        {
            return claim.HasLeader ? Displacement.Superseded : null;
        }

        var isNamesake = member.IsFounder && claim.Token == member.Token && claim.MemberName == member.Name;
        var isAlone = member.Lineage.BeganEmpty && !member.Peers.Any(peer => peer.Kind == MemberKind.Voter);
        var isYounger = member.Lineage.FoundedAtUnixMs >= claim.Lineage.FoundedAtUnixMs;
        return isNamesake && (isAlone || (claim.HasLeader && isYounger)) ? Displacement.FoundedTwice : null;
    }

    /// <summary>An added or updated address may be a typing error, until a member runs there.</summary>
    private static IEnumerable<Member> GetClaimedPeers(MeetingFacts member) =>
        member.Peers.Where(peer =>
            peer.Directory is not null && (member.AttributesOf(peer.Id)?.PeerUrl ?? peer.Address) == peer.Address
        );

    private static bool Claims(MeetingFacts member, string address) =>
        GetClaimedPeers(member).Any(peer => peer.Address == address);

    /// <summary>Returns the predecessor's addresses, or none unless this member runs at one of them.</summary>
    private static ImmutableArray<string> GetInheritedAddresses(MeetingFacts member) =>
        member.Lineage.Predecessor?.PeerUrls is { } urls && urls.Contains(member.PeerUrl) ? urls : [];

    private static bool Concerns(MeetingFacts member, Superseded notice) =>
        notice.IsInherited
            ? member.Lineage.Predecessor?.PeerUrls.Contains(notice.Address) == true
            : Claims(member, notice.Address);

    private void TellPeers(MeetingFacts member, Superseded notice)
    {
        foreach (var peer in GetClaimedPeers(member).Where(peer => peer.Address != notice.Address))
        {
            Outbox.Add((peer.Address, notice));
        }
    }
}
