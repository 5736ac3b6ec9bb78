using System.Collections.Immutable;

namespace PaxosStore.Formats;

/// <summary>
/// Relates a cluster to those whose data it took over by a recovery or an offline restore. It never changes. A backup
/// carries it, so that the restored cluster knows its predecessors.
/// </summary>
/// <param name="Root">The ID of the first cluster of the line.</param>
/// <param name="Order">Higher for a later cluster of the line, and 0 for one that was founded empty.</param>
/// <param name="FoundedAtUnixMs">The wall clock at this cluster's founding. It orders two unrelated clusters.</param>
public readonly record struct Lineage(ulong Root, long Order = 0, long FoundedAtUnixMs = 0)
{
    /// <summary>Gets whether the cluster was founded without data.</summary>
    public bool BeganEmpty => Order == 0;

    /// <summary>Gets the cluster that this one came from, or null if it began at none of its addresses.</summary>
    public Predecessor? Predecessor { get; init; }

    /// <summary>Returns the lineage of a successor.</summary>
    /// <param name="unixMs">
    /// The time of its founding. It orders two successors of one cluster, such as two restores of one backup.
    /// </param>
    public Lineage Next(long unixMs) => new(Root, Math.Max(Order + 1, unixMs), unixMs);

    /// <summary>Returns the lineage of a successor that remembers this cluster if it begins in its place.</summary>
    /// <param name="unixMs">The time of its founding.</param>
    /// <param name="peerUrls">The addresses of this cluster's members.</param>
    /// <param name="founderUrls">The addresses of the successor's founders.</param>
    public Lineage Next(long unixMs, ImmutableArray<string> peerUrls, IEnumerable<string> founderUrls) =>
        Next(unixMs) with
        {
            Predecessor = founderUrls.Any(peerUrls.Contains) ? new Predecessor(Order, peerUrls) : null,
        };
}

/// <summary>The cluster whose place a successor has taken. Another successor may run at its other addresses.</summary>
/// <param name="Order">Its <see cref="Lineage.Order"/>.</param>
/// <param name="PeerUrls">The addresses of its members, as the recovered log or the backup lists them.</param>
public sealed record Predecessor(long Order, ImmutableArray<string> PeerUrls)
{
    /// <summary>Compares by content.</summary>
    public bool Equals(Predecessor? other) => Order == other?.Order && PeerUrls.SequenceEqual(other.PeerUrls);

    /// <inheritdoc/>
    public override int GetHashCode() => Order.GetHashCode();
}
