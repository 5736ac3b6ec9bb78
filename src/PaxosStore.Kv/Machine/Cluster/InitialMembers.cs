namespace PaxosStore.Kv.Machine;

/// <summary>
/// Checks whether a member's bootstrap flags could cause a split brain after the cluster has changed.
/// </summary>
public static class InitialMembers
{
    /// <summary>
    /// Returns the flag that keeps a member from bootstrapping a second cluster, or null if it needs none. Suppose that
    /// A started alone, and B and C joined later. If A loses its disk and restarts with its old flags, it bootstraps an
    /// empty cluster while B and C keep serving. A bootstrap needs all initial members to be empty, so the old flags
    /// are safe if those members are a majority: their loss also stops the first cluster.
    /// </summary>
    /// <param name="initialMembers">The peer URLs with which the member's flags would bootstrap a cluster.</param>
    /// <param name="peers">The peer URLs of the other members that vote or may be promoted.</param>
    public static string? FindRemedy(IReadOnlyCollection<string> initialMembers, IReadOnlyCollection<string> peers)
    {
        var areMajority = 2 * (1 + peers.Count(initialMembers.Contains)) > 1 + peers.Count;
        return initialMembers.Count == 0 || areMajority
            ? null
            : $"--join={string.Join(',', peers.Order(StringComparer.Ordinal))}";
    }
}
