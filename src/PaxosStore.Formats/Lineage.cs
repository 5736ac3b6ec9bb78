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

    /// <summary>Returns the lineage of a successor.</summary>
    /// <param name="unixMs">
    /// The time of its founding. It orders two successors of one cluster, such as two restores of one backup.
    /// </param>
    public Lineage Next(long unixMs) => new(Root, Math.Max(Order + 1, unixMs), unixMs);
}
