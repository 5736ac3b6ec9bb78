namespace PaxosStore.Kv;

/// <summary>Judges the flags of a member whose cluster has changed since its founding.</summary>
public static class Founders
{
    /// <summary>
    /// Returns the flag that keeps a member from founding a second cluster, or null if it needs none. Founding needs
    /// all founders to be empty, so it needs the flag unless they are a majority, whose loss ends the first cluster.
    /// </summary>
    /// <param name="founders">The peer URLs with which the member's flags would found a cluster.</param>
    /// <param name="peers">The peer URLs of the other members that vote or may be promoted.</param>
    public static string? FindRemedy(IReadOnlyCollection<string> founders, IReadOnlyCollection<string> peers)
    {
        var areMajority = 2 * (1 + peers.Count(founders.Contains)) > 1 + peers.Count;
        return founders.Count == 0 || areMajority
            ? null
            : $"--join={string.Join(',', peers.Order(StringComparer.Ordinal))}";
    }
}
