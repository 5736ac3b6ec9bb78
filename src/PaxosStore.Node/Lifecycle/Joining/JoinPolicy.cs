using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;

namespace PaxosStore.Node.Lifecycle.Joining;

/// <summary>A membership change that the leader must propose for a joiner.</summary>
/// <param name="Next">The new configuration.</param>
/// <param name="Previous">The member that had the joiner's address until then.</param>
internal sealed record JoinChange(Configuration Next, Member Previous);

/// <summary>
/// Decides how a member answers a joiner. It is a pure function of what the member knows.
/// <para>
/// Each way in is one membership change that names the joiner's directory. The joiner claims a member that an
/// administrator has added, or replaces the member whose name and address it has. Agreement therefore depends only on
/// the rules for changes. This type decides whether a change is wanted.
/// </para>
/// <para>
/// A joiner never adds a member. Even a member without a vote copies all data, past the users and the certificates that
/// protect the client ports.
/// </para>
/// </summary>
internal sealed record JoinPolicy
{
    public required Generation Generation { get; init; }

    public required MemberId Self { get; init; }

    public required string Name { get; init; }

    public required string PeerUrl { get; init; }

    public required string Token { get; init; }

    /// <summary>Whether joiners may replace members.</summary>
    public required bool AllowsChange { get; init; }

    /// <summary>The chosen configurations that govern now.</summary>
    public required ImmutableArray<EffectiveConfiguration> ActiveConfigurations { get; init; }

    /// <summary>The leader; null if there is none, or if this member has not caught up since its start.</summary>
    public required MemberId? Leader { get; init; }

    /// <summary>Returns the name that a member has published, or null.</summary>
    public required Func<MemberId, string?> NameOf { get; init; }

    /// <summary>Returns for how long this member has heard nothing from another.</summary>
    public required Func<MemberId, TimeSpan> SilenceOf { get; init; }

    /// <summary>The silence after which a joiner may replace a member.</summary>
    public required TimeSpan MinSilence { get; init; }

    private Configuration Newest => ActiveConfigurations[^1].Configuration;

    /// <summary>Returns the member that names a joiner's directory, or null.</summary>
    public static Member? FindNamed(Configuration members, JoinRequest request) =>
        members.Members.FirstOrDefault(member =>
            member.Address == request.PeerUrl && member.Directory == request.Directory
        );

    /// <summary>
    /// Returns whether another directory has replaced a removed member, which has now returned to its address. Such a
    /// member replaces itself, whereas one that an operator has removed stays down.
    /// </summary>
    public static bool HasSuccessor(Configuration members, string address) =>
        members.Members.Any(member => member.Address == address && member.Directory is not null);

    public JoinAnswer Answer(JoinRequest request)
    {
        var (verdict, reason) = Judge(request);
        return new JoinAnswer(request.Run, request.SentAt, PeerUrl, verdict, reason)
        {
            Cluster = new ClusterOutline(Generation, Self, new LogBase(Slot.Zero, default, ActiveConfigurations)),
        };
    }

    /// <summary>Returns the change that this member must propose now, or null.</summary>
    /// <param name="request">The request. Its version keeps a delayed copy from causing a second change.</param>
    /// <param name="newId">An ID that no member has ever had.</param>
    public JoinChange? GetChange(JoinRequest request, MemberId newId)
    {
        if (Leader != Self || request.AgreedVersion != Newest.Version || Judge(request).Verdict != JoinVerdict.Agreed)
        {
            return null;
        }

        var previous = FindAt(request.PeerUrl)!;
        var member = previous switch
        {
            { Directory: null } => previous,
            { Kind: MemberKind.Voter } => previous with
            {
                Id = newId,
                Kind = MemberKind.Candidate,
                Replaces = previous.Id,
            },
            _ => previous with { Id = newId },
        };
        var members = Newest.Members.Where(m => m != previous).Append(member with { Directory = request.Directory });
        var author = MemberChanges.Encode(new Author(ChangeSource.Member, request.Name));
        return new JoinChange(Newest.With(members, change: newId.Value, author), previous);
    }

    private (JoinVerdict Verdict, string Reason) Judge(JoinRequest request)
    {
        var entry = FindAt(request.PeerUrl);
        if (FindNamed(Newest, request) is not null)
        {
            return (JoinVerdict.Named, "the cluster has an entry for this member");
        }

        // Another token means a wrong flag, or a process of another cluster. Suppose that a mistyped "member add" here
        // names the address of such a process. This cluster calls it, and the process asks its caller whether it may
        // join. Refused could then stop that innocent process, whereas NotMember lets it ignore this cluster. So refuse
        // only at an address where a member of this cluster has run.
        if (request.Token != Token)
        {
            return (
                entry?.Directory is null ? JoinVerdict.NotMember : JoinVerdict.Refused,
                "the cluster has a different initial-cluster-token: use the same token as the other members"
            );
        }

        if (entry is null && Newest.Members.FirstOrDefault(m => GetName(m) == request.Name) is { } namesake)
        {
            return (
                JoinVerdict.Refused,
                $"member '{request.Name}' has the peer URL {namesake.Address}: start this one there, give it another "
                    + $"name, or run 'paxosctl member update {SafeText.Quote(request.Name)} {request.PeerUrl}' if "
                    + "that one is gone"
            );
        }

        if (Leader is null)
        {
            return (
                JoinVerdict.Undecided,
                $"'{Name}' has no leader (if a majority has lost its data, run 'paxosctl offline recover' on a "
                    + "survivor)"
            );
        }

        if (ActiveConfigurations.Length > 1)
        {
            return (JoinVerdict.Undecided, "a membership change is in progress");
        }

        return entry switch
        {
            null => (
                JoinVerdict.NotMember,
                $"no member of the cluster has the name '{request.Name}' or the peer URL {request.PeerUrl}: add it "
                    + $"first (paxosctl member add {request.PeerUrl}, or Members.AddAsync in .NET), and start it again"
            ),
            { Directory: null } => (JoinVerdict.Agreed, $"the ID {entry.Id} is reserved for this member"),
            _ => JudgeReplacement(request, entry),
        };
    }

    private (JoinVerdict Verdict, string Reason) JudgeReplacement(JoinRequest request, Member old)
    {
        // A member that lost its disk right after joining has not published its name yet. Any name may replace it.
        var name = GetName(old);
        if (name is not null && name != request.Name)
        {
            return (
                JoinVerdict.Refused,
                $"{request.PeerUrl} belongs to member '{name}': start this one with that name, or remove the "
                    + $"member first (paxosctl member remove {SafeText.Quote(name)})"
            );
        }

        var who = $"member {old.Id} ('{request.Name}')";
        if (!request.AllowsChange || !AllowsChange)
        {
            var kind = old.Kind switch
            {
                MemberKind.ReadReplica => "--replica ",
                MemberKind.Standby => "--standby ",
                MemberKind.NonVoting => "--learner ",
                _ => "",
            };
            return (
                JoinVerdict.Refused,
                $"{who} belongs to another data directory, and the option auto-join is off: restore that directory, "
                    + $"or run 'paxosctl member remove {old.Id}' and 'paxosctl member add {kind}{request.PeerUrl}', "
                    + "and start this member again"
            );
        }

        return old.Id == Self || SilenceOf(old.Id) < MinSilence
            ? (JoinVerdict.Occupied, $"{who} at {old.Address} must be silent for {(long)MinSilence.TotalSeconds} s")
            : (JoinVerdict.Agreed, $"this member replaces {who}");
    }

    private string? GetName(Member member) => member.Id == Self ? Name : NameOf(member.Id);

    private Member? FindAt(string peerUrl) => Newest.Members.FirstOrDefault(member => member.Address == peerUrl);
}
