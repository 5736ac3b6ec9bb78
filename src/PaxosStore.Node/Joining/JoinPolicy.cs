using System.Collections.Immutable;
using PaxosStore.Consensus;

namespace PaxosStore.Node.Joining;

/// <summary>What a member's journal says about the other members.</summary>
/// <param name="Governing">The current configurations.</param>
/// <param name="Met">The members that are known to have run.</param>
/// <param name="VouchesForFounders">Whether a founder that is missing in <paramref name="Met"/> counts as new.</param>
internal sealed record JournalFacts(
    ImmutableArray<EffectiveConfiguration> Governing,
    ImmutableArray<NodeId> Met,
    bool VouchesForFounders
)
{
    public static JournalFacts Of(Acceptor acceptor) =>
        new(acceptor.Configurations, acceptor.KnownPeers, acceptor.VouchesForFounders);
}

/// <summary>A membership change that the leader must propose for a node.</summary>
/// <param name="Next">The new configuration.</param>
/// <param name="Replaced">The member that leaves, or null.</param>
internal sealed record JoinChange(Configuration Next, Member? Replaced);

/// <summary>
/// Decides how a member answers a node with an empty directory. It is a pure function of what the member knows.
/// <para>
/// A replacement is one membership change. It removes the old member, and adds one with a new ID and without a vote.
/// Agreement therefore depends only on the rules for changes and for admission. This type decides whether a change is
/// wanted.
/// </para>
/// </summary>
internal sealed record JoinPolicy
{
    // A node at another address may be a copy of a member that only restarts. One at the same address is not, because
    // it receives the answers.
    private const int OtherAddressFactor = 10;

    public required ulong ClusterId { get; init; }

    public required NodeId Self { get; init; }

    public required string Name { get; init; }

    public required string PeerUrl { get; init; }

    public required string Token { get; init; }

    /// <summary>Whether nodes may change the membership.</summary>
    public required bool AllowsChange { get; init; }

    public required JournalFacts Journal { get; init; }

    /// <summary>The leader; null if there is none, or if this member has not caught up since its start.</summary>
    public required NodeId? Leader { get; init; }

    /// <summary>Returns the name that a member has published, or null.</summary>
    public required Func<NodeId, string?> NameOf { get; init; }

    /// <summary>Returns for how long this member has heard nothing from another.</summary>
    public required Func<NodeId, TimeSpan> SilenceOf { get; init; }

    /// <summary>The silence after which a node at a member's address may replace that member.</summary>
    public required TimeSpan MinSilence { get; init; }

    private Configuration Newest => Journal.Governing[^1].Configuration;

    public JoinAnswer Answer(JoinRequest request)
    {
        var (verdict, reason) = Judge(request);

        // A later member knows only the first configuration while it catches up, but has met no founder's first run.
        var vouches =
            request.Founds == ClusterId
            && Journal.VouchesForFounders
            && Newest.Version == 0
            && Newest.IsVoter(Self)
            && FindAt(request.PeerUrl) is { } founder
            && !Journal.Met.Contains(founder.Id);
        return new JoinAnswer(request.Run, request.SentAt, PeerUrl, verdict, reason)
        {
            Vouches = vouches,
            Cluster = new ClusterOutline(ClusterId, Self, new LogBase(Slot.Zero, default, Journal.Governing)),
        };
    }

    /// <summary>Returns the change that this member must propose now, or null.</summary>
    /// <param name="request">The request. Its version keeps a delayed copy from causing a second change.</param>
    /// <param name="newId">An ID that no member has ever had.</param>
    public JoinChange? GetChange(JoinRequest request, NodeId newId)
    {
        // Another voter may have met a member that looks unused here.
        var agrees = Judge(request).Verdict is JoinVerdict.Agreed or JoinVerdict.Vacant;
        if (Leader != Self || request.AgreedVersion != Newest.Version || !agrees || !AllowsChange)
        {
            return null;
        }

        var old = FindPlace(request);
        var kind = old is null || old.Kind == MemberKind.Voter ? MemberKind.Candidate : old.Kind;
        var members = Newest.Members.Where(member => member != old).Append(new Member(newId, kind, request.PeerUrl));
        return new JoinChange(Newest.With(members, change: newId.Value), old);
    }

    private (JoinVerdict Verdict, string Reason) Judge(JoinRequest request)
    {
        if (request.Token != Token)
        {
            return (
                FindAt(request.PeerUrl) is null ? JoinVerdict.NotMember : JoinVerdict.Refused,
                "the cluster has a different --initial-cluster-token: use the same token as the other members"
            );
        }

        var place = FindPlace(request);
        if (place?.Id == Self)
        {
            return (
                JoinVerdict.Refused,
                $"member '{Name}' is running at {PeerUrl}: stop it first, or give this one another --name"
            );
        }

        if (Leader is null)
        {
            return (
                JoinVerdict.Undecided,
                $"'{Name}' has no leader (if a majority has lost its data, run 'paxosctl recover' on a survivor)"
            );
        }

        if (Journal.Governing.Length > 1)
        {
            return (JoinVerdict.Undecided, "a membership change is in progress");
        }

        return place is null ? JudgeAddition(request) : JudgeReplacement(request, place);
    }

    private (JoinVerdict Verdict, string Reason) JudgeAddition(JoinRequest request)
    {
        if (request.WantsToBeAdded && request.AllowsChange && AllowsChange)
        {
            return (JoinVerdict.Agreed, "the cluster adds this member");
        }

        var remedy = request.WantsToBeAdded ? "--auto-join is off, so" : $"start this member with --join {PeerUrl}, or";
        return (
            JoinVerdict.NotMember,
            $"no member of the cluster has the name '{request.Name}' or the peer URL {request.PeerUrl}: {remedy} add "
                + $"it first (paxosctl member add {request.PeerUrl})"
        );
    }

    private (JoinVerdict Verdict, string Reason) JudgeReplacement(JoinRequest request, Member old)
    {
        var name = NameOf(old.Id);
        if (name is null && old.Kind != MemberKind.Voter && !Journal.Met.Contains(old.Id))
        {
            return (JoinVerdict.Vacant, $"the ID {old.Id} is reserved for this member");
        }

        if (name is not null && name != request.Name)
        {
            return (
                JoinVerdict.Refused,
                $"{request.PeerUrl} belongs to member '{name}': start this one with that --name, or remove the "
                    + $"member first (paxosctl member remove {name})"
            );
        }

        var who = $"member {old.Id} ('{request.Name}')";
        if (!request.AllowsChange || !AllowsChange)
        {
            var remedy = name is null ? $"remove {old.Id}' and 'paxosctl member add" : $"replace {name}";
            return (
                JoinVerdict.Refused,
                $"{who} has run before with another data directory, and --auto-join is off: restore that directory, "
                    + $"or run 'paxosctl member {remedy} {request.PeerUrl}' and start this member again"
            );
        }

        var silence = old.Address == request.PeerUrl ? MinSilence : OtherAddressFactor * MinSilence;
        return SilenceOf(old.Id) < silence
            ? (JoinVerdict.Occupied, $"{who} at {old.Address} must be silent for {(long)silence.TotalSeconds} s")
            : (JoinVerdict.Agreed, $"this member replaces {who}");
    }

    /// <summary>Returns the member whose place the node asks for. A new member has published no name yet.</summary>
    private Member? FindPlace(JoinRequest request) =>
        FindAt(request.PeerUrl)
        ?? Newest.Members.FirstOrDefault(member => (member.Id == Self ? Name : NameOf(member.Id)) == request.Name);

    private Member? FindAt(string peerUrl) => Newest.Members.FirstOrDefault(member => member.Address == peerUrl);
}
