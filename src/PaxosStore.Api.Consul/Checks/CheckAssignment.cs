using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>The role of a server in one check.</summary>
internal enum CheckRole
{
    None,

    /// <summary>
    /// Sets the status without confirmation, because no other server runs checks or the check needs no network.
    /// </summary>
    Sole,

    /// <summary>
    /// Probes the service. Reports a failure only as suspected, because the fault may be in this server's network link.
    /// </summary>
    Primary,

    /// <summary>Probes the service while the primary suspects a failure, and sets the status.</summary>
    Secondary,
}

/// <summary>Assigns checks by rendezvous hashing, so that only a server's own checks move when it leaves.</summary>
internal static class CheckAssignment
{
    /// <param name="member">The server whose role is returned.</param>
    /// <param name="runners">All servers that run checks.</param>
    /// <param name="check">The check.</param>
    /// <param name="suspectedBy">The server that suspects a failure, or 0.</param>
    internal static CheckRole RoleOf(
        ulong member,
        IEnumerable<CatalogRunner> runners,
        CatalogCheck check,
        ulong suspectedBy
    )
    {
        var hash = StableHash($"{check.Node}\0{check.Id}".ToUpperInvariant());
        var ranking = runners
            .Select(runner => runner.Member)
            .OrderByDescending(runner => BitMixer.Mix(hash ^ BitMixer.Mix(runner)))
            .ToArray();
        return Array.IndexOf(ranking, member) switch
        {
            0 when ranking.Length == 1 || check.Kind == CheckKind.Alias => CheckRole.Sole,
            0 => CheckRole.Primary,
            1 when suspectedBy == ranking[0] => CheckRole.Secondary,
            _ => CheckRole.None,
        };
    }

    /// <summary>
    /// Computes an FNV-1a hash. Unlike <see cref="string.GetHashCode()"/>, it is the same on all servers.
    /// </summary>
    private static ulong StableHash(string text) =>
        text.Aggregate(0xCBF29CE484222325, (hash, c) => unchecked((hash ^ c) * 0x100000001B3));
}
