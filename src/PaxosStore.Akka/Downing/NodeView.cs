namespace PaxosStore.AkkaNet.Downing;

/// <summary>What a node knows without the store.</summary>
/// <param name="Members">The active members of its Akka cluster.</param>
/// <param name="Session">The session that it holds, if any.</param>
/// <param name="Work">What it runs.</param>
internal sealed record NodeView(IReadOnlyDictionary<string, Contact> Members, long? Session, Work Work);

/// <summary>What Akka.Cluster says about a member.</summary>
internal enum Contact
{
    Reachable,

    /// <summary>This node's own failure detector misses its heartbeats.</summary>
    Unreachable,

    /// <summary>Gossip calls it unreachable, and this node does not check its heartbeats.</summary>
    Reported,
}

/// <summary>How a node's singletons and shards are kept from running twice.</summary>
/// <param name="Label">
/// The value of the node's session key: <see cref="Leased"/>, or else a text that is equal for nodes with the same work
/// without a lease.
/// </param>
/// <param name="Margin">How long the node waits after a removal before it starts work that has no lease.</param>
/// <param name="HasOverrun">Whether an actor still runs although its lease is lost.</param>
internal sealed record Work(string Label, TimeSpan Margin, bool HasOverrun = false)
{
    public const string Leased = "leased";

    /// <summary>Whether all of it stops when the node loses its session, so that the node itself can stay up.</summary>
    public bool StopsWithSession => Label == Leased && !HasOverrun;

    /// <param name="settings">The node's settings.</param>
    /// <param name="unleased">The paths of its singleton managers and shard regions that have no lease.</param>
    /// <param name="shortestMargin">The shortest margin that one of those has in its own settings.</param>
    public static Work Of(DowningSettings settings, IReadOnlyList<string> unleased, TimeSpan? shortestMargin = null)
    {
        var margin = shortestMargin < settings.Margin ? shortestMargin.Value : settings.Margin;

        // An application with a margin of its own has other work that depends on who is a member.
        var isLeased = settings.TrustsLeases && unleased.Count == 0 && !(settings.OwnMargin > TimeSpan.Zero);
        var times = $"cut off after {settings.CutOffAfter:c}, margin {margin:c}";
        return new Work(isLeased ? Leased : string.Join(' ', [$"{times}, no lease:", .. unleased]), margin);
    }
}
