using System.Collections.Immutable;
using System.Numerics;

namespace PaxosStore.Consensus;

/// <summary>Specifies whether a member votes.</summary>
public enum MemberKind
{
    /// <summary>A member that votes and counts toward quorums.</summary>
    Voter = 0,

    /// <summary>A member that replicates the log but does not vote.</summary>
    NonVoting = 1,

    /// <summary>A non-voting member that the leader promotes to voter once it has caught up.</summary>
    Candidate = 2,

    /// <summary>
    /// A non-voting member that is meant to stay one. The protocol treats it like <see cref="NonVoting"/>.
    /// </summary>
    ReadReplica = 3,

    /// <summary>A read replica that may take over. The host's voters ask it before their first election.</summary>
    Standby = 4,
}

/// <summary>One member of a configuration.</summary>
/// <param name="Id">The member's ID. The ID of a removed member is never reused.</param>
/// <param name="Kind">Whether the member votes.</param>
/// <param name="Address">The member's address. This library does not interpret it.</param>
/// <param name="Directory">
/// The ID of the only data directory that may run as this member, or null until one has claimed it. It never changes
/// afterward, so the member's promises and votes can't outlive their journal.
/// </param>
public sealed record Member(MemberId Id, MemberKind Kind, string Address = "", ulong? Directory = null)
{
    /// <summary>Gets whether the member is a read replica, which a standby is too.</summary>
    public bool IsReplica => Kind is MemberKind.ReadReplica or MemberKind.Standby;

    /// <summary>Gets the voter that this member has replaced, or null. This library does not interpret it.</summary>
    public MemberId? Replaces { get; init; }
}

/// <summary>
/// The members of the cluster. A configuration comes from the log, never from gossip. Voters form quorums; non-voting
/// members and candidates only learn.
/// </summary>
public sealed class Configuration : IEquatable<Configuration>
{
    /// <summary>The default number of slots after which a chosen configuration takes effect.</summary>
    public const int DefaultAlpha = 64;

    /// <summary>The limit of voters. A host adds no member beyond it either, so a promotion never exceeds it.</summary>
    public const int MaxMembers = 63;

    /// <summary>Creates an initial configuration whose members have no addresses.</summary>
    public Configuration(IEnumerable<MemberId> voters, IEnumerable<MemberId>? nonVoting = null)
        : this(
            0,
            DefaultAlpha,
            [
                .. voters.Select(v => new Member(v, MemberKind.Voter)),
                .. (nonVoting ?? []).Select(o => new Member(o, MemberKind.NonVoting)),
            ]
        ) { }

    /// <summary>Creates a configuration.</summary>
    /// <param name="version">The version, starting at 0.</param>
    /// <param name="alpha">
    /// The number of slots after which a chosen configuration takes effect. It never changes within a cluster.
    /// </param>
    /// <param name="members">The distinct members, including 1 to 63 voters.</param>
    /// <param name="change">The ID of the request that created the configuration.</param>
    /// <exception cref="ArgumentException">
    /// The number of voters is out of range, or a member is listed twice.
    /// </exception>
    public Configuration(long version, int alpha, IEnumerable<Member> members, ulong change = 0)
    {
        Version = version;
        Alpha = alpha;
        Change = change;
        Members = [.. members.OrderBy(m => m.Kind != MemberKind.Voter).ThenBy(m => m.Id)];
        Voters = [.. Members.Where(m => m.Kind == MemberKind.Voter).Select(m => m.Id)];
        MemberIds = [.. Members.Select(m => m.Id)];
        if (Voters.Length is 0 or > MaxMembers)
        {
            throw new ArgumentException(
                $"A configuration needs 1 to {MaxMembers} voters, not {Voters.Length}.",
                nameof(members)
            );
        }

        if (MemberIds.Distinct().Count() != MemberIds.Length)
        {
            throw new ArgumentException("A member is listed twice in the configuration.", nameof(members));
        }

        if (alpha < 1)
        {
            throw new ArgumentException("Alpha must be at least 1.", nameof(alpha));
        }
    }

    /// <summary>Gets the version, which starts at 0 and increases by one with each change.</summary>
    public long Version { get; }

    /// <summary>
    /// Gets α. A configuration chosen in slot s takes effect at slot s + α, so a leader has at most α slots in flight
    /// (Paxos Made Simple §3).
    /// </summary>
    public int Alpha { get; }

    /// <summary>Gets the ID of the request that created this configuration.</summary>
    public ulong Change { get; }

    /// <summary>
    /// Gets who requested this configuration; empty for a leader's own promotion. This library does not interpret it.
    /// </summary>
    public string Author { get; init; } = "";

    /// <summary>Gets the voters followed by the other members, each group ordered by ID.</summary>
    public ImmutableArray<Member> Members { get; }

    /// <summary>Gets the IDs of the voters in ascending order.</summary>
    public ImmutableArray<MemberId> Voters { get; }

    /// <summary>All members' ids in the order of <see cref="Members"/>.</summary>
    public ImmutableArray<MemberId> MemberIds { get; }

    /// <summary>Gets the size of a quorum: a strict majority, so that any two quorums overlap.</summary>
    public int QuorumSize => Voters.Length / 2 + 1;

    /// <summary>Whether <paramref name="member"/> votes.</summary>
    public bool IsVoter(MemberId member) => IndexOf(member) >= 0;

    /// <summary>The member with that id, or null.</summary>
    public Member? Find(MemberId id)
    {
        foreach (var member in Members)
        {
            if (member.Id == id)
            {
                return member;
            }
        }

        return null;
    }

    /// <summary>Returns the next version with the given members.</summary>
    public Configuration With(IEnumerable<Member> members, ulong change, string author = "") =>
        new(Version + 1, Alpha, members, change) { Author = author };

    /// <summary>Returns the next version, with the kind of <paramref name="member"/> changed.</summary>
    public Configuration With(MemberId member, MemberKind kind, ulong change = 0) =>
        With(Members.Select(m => m.Id == member ? m with { Kind = kind } : m), change);

    /// <summary>Compares by content.</summary>
    public bool Equals(Configuration? other) =>
        other is not null
        && Version == other.Version
        && Alpha == other.Alpha
        && Change == other.Change
        && Author == other.Author
        && Members.AsSpan().SequenceEqual(other.Members.AsSpan());

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as Configuration);

    /// <inheritdoc/>
    public override int GetHashCode() => unchecked(((int)Version * 397) ^ Members.Length);

    /// <inheritdoc/>
    public override string ToString()
    {
        var members = Members.Select(m => m.Kind == MemberKind.Voter ? $"{m.Id}" : $"{m.Id}({m.Kind})");
        return $"v{Version}[{string.Join(' ', members)}]";
    }

    /// <summary>Position of <paramref name="member"/> among the voters, or −1.</summary>
    internal int IndexOf(MemberId member) => Voters.IndexOf(member);

    /// <summary>Returns a set that contains only the member, or an empty set if the member is not a voter.</summary>
    internal VoterSet SetOf(MemberId member)
    {
        var index = IndexOf(member);
        return index < 0 ? default : new VoterSet(1UL << index);
    }

    /// <summary>The voters among <paramref name="members"/>.</summary>
    internal VoterSet SetOf(IEnumerable<MemberId> members)
    {
        var set = default(VoterSet);
        foreach (var member in members)
        {
            set |= SetOf(member);
        }

        return set;
    }
}

/// <summary>A bit set of the voters of one configuration. Duplicate votes count once.</summary>
internal readonly record struct VoterSet(ulong Bits)
{
    public int Count => BitOperations.PopCount(Bits);

    public bool Contains(VoterSet other) => (Bits & other.Bits) == other.Bits;

    public static VoterSet operator |(VoterSet a, VoterSet b) => new(a.Bits | b.Bits);
}
