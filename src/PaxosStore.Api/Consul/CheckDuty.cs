using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>The part that a server has in one check.</summary>
internal enum CheckRole
{
    None,

    /// <summary>It decides by itself: no other server runs checks, or the check needs no network.</summary>
    Alone,

    /// <summary>
    /// It probes, but never makes the check critical: a broken link of its own looks like a dead service.
    /// </summary>
    First,

    /// <summary>It probes for as long as the first one finds the check critical, and decides.</summary>
    Second,
}

/// <summary>
/// Decides who probes a check, and what the results of one server change. It has neither clock nor I/O.
/// </summary>
/// <param name="role">This server's part.</param>
/// <param name="successes">Results in a row that make the check pass.</param>
/// <param name="failures">Results in a row that make it critical.</param>
internal sealed class CheckDuty(CheckRole role, long successes, long failures)
{
    // Equal results in a row. The second server continues the count of the first, so one failure confirms it.
    private (bool Fails, long Count) _streak = (true, role == CheckRole.Second ? failures - 1 : 0);

    internal CheckRole Role => role;

    /// <summary>Ranks the runners by rendezvous hashing: when one comes or goes, only its own checks move.</summary>
    internal static CheckRole RoleOf(
        ulong member,
        IReadOnlyList<CatalogRunner> runners,
        CatalogCheck check,
        ulong doubter
    )
    {
        var hash = Hash(check);
        var ranks = runners
            .Select(runner => runner.Member)
            .OrderByDescending(runner => Mix(hash ^ Mix(runner)))
            .ToArray();
        return Array.IndexOf(ranks, member) switch
        {
            0 => ranks.Length == 1 || check.Kind == "alias" ? CheckRole.Alone : CheckRole.First,
            1 when doubter == ranks[0] => CheckRole.Second,
            _ => CheckRole.None,
        };
    }

    /// <summary>
    /// Counts a result, and returns what the check shall say; null while too few results in a row agree.
    /// </summary>
    internal (ProbeVerdict Verdict, ProbeResult Shown)? Take(CatalogCheck check, ProbeResult result)
    {
        var fails = result.Status == CheckStatus.Critical;
        _streak = (fails, _streak.Fails == fails ? _streak.Count + 1 : 1);

        // A check without output was never probed, and its first result counts at once.
        if (check.Output.Length > 0 && _streak.Count < (fails ? failures : successes))
        {
            return null;
        }

        if (role == CheckRole.First && fails)
        {
            return (ProbeVerdict.Doubt, new ProbeResult(check.Status, check.Output));
        }

        return (role == CheckRole.Second ? ProbeVerdict.Second : ProbeVerdict.Sure, result);
    }

    /// <summary>FNV-1a. All servers must agree, and the hash code of a string differs between processes.</summary>
    private static ulong Hash(CatalogCheck check) =>
        $"{check.Node}\0{check.Id}"
            .ToUpperInvariant()
            .Aggregate(0xCBF29CE484222325, (hash, letter) => unchecked((hash ^ letter) * 0x100000001B3));

    /// <summary>The finalizer of SplitMix64.</summary>
    private static ulong Mix(ulong value)
    {
        value = unchecked((value ^ (value >> 30)) * 0xBF58476D1CE4E5B9);
        value = unchecked((value ^ (value >> 27)) * 0x94D049BB133111EB);
        return value ^ (value >> 31);
    }
}
