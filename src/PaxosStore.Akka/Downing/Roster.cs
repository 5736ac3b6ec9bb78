using System.Collections.Immutable;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// The lasting record of one Akka cluster. Only compare-and-set changes it. A node's name is its address and its UID,
/// so a restarted process is another node.
/// </summary>
internal sealed record Roster
{
    /// <summary>The number of downed nodes that the roster keeps, unless its last decision downed more.</summary>
    public const int MaxDowned = 100;

    /// <summary>The number of changes so far.</summary>
    public required long Version { get; init; }

    /// <summary>The nodes that the last decision kept.</summary>
    public required ImmutableArray<string> Survivors { get; init; }

    /// <summary>The nodes that were downed or have left, oldest first. They never survive again.</summary>
    public required ImmutableArray<string> Downed { get; init; }

    /// <summary>The number of nodes that were dropped from the start of <see cref="Downed"/>.</summary>
    public long Forgotten { get; init; }

    /// <summary>The node that runs a roll call, or null if there is none.</summary>
    public string? Caller { get; init; }

    /// <summary>The last decision that excluded a node which had not left by itself. Only operators read it.</summary>
    public Exclusion? LastDowning { get; init; }

    /// <summary>The roster of a cluster that the store does not know.</summary>
    public static Roster Empty { get; } =
        new()
        {
            Version = 0,
            Survivors = [],
            Downed = [],
        };

    /// <summary>Whether a node is downed, or may be among the nodes forgotten since it read another roster.</summary>
    public bool Excludes(string node, Roster? lastRead)
    {
        var hasMissedSome = lastRead is not null && Forgotten > lastRead.Forgotten + lastRead.Downed.Length;
        return Downed.Contains(node) || (hasMissedSome && !Survivors.Contains(node));
    }

    public Roster OpenRollCall(string caller) => this with { Version = Version + 1, Caller = caller };

    public Roster CloseRollCall(IEnumerable<string> survivors, IReadOnlyCollection<string> downed)
    {
        var dropped = Math.Clamp(Downed.Length + downed.Count - MaxDowned, 0, Downed.Length);
        return new Roster
        {
            Version = Version + 1,
            Survivors = [.. survivors.Order(StringComparer.Ordinal)],
            Downed = [.. Downed.Skip(dropped), .. downed.Order(StringComparer.Ordinal)],
            Forgotten = Forgotten + dropped,
            LastDowning = LastDowning,
        };
    }

    public Roster Without(IReadOnlyCollection<string> nodes) => CloseRollCall(Survivors.Except(nodes), nodes);

    /// <summary>Notes why this roster excludes the nodes that its predecessor did not, if there are any.</summary>
    public Roster Explain(Roster previous, string reason, string decidedBy) =>
        Downed.RemoveRange(previous.Downed) is [_, ..] nodes
            ? this with
            {
                LastDowning = new(nodes, reason, decidedBy),
            }
            : this;
}

/// <summary>Why nodes were excluded.</summary>
/// <param name="Nodes">The nodes.</param>
/// <param name="Reason">The evidence.</param>
/// <param name="DecidedBy">The node that recorded it.</param>
internal sealed record Exclusion(ImmutableArray<string> Nodes, string Reason, string DecidedBy)
{
    /// <summary>The wall clock of that node, which is added with the write.</summary>
    public DateTimeOffset? At { get; init; }
}
