using System.Globalization;
using System.Text;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>
/// Implements ZooKeeper's quotas. To set a quota on <c>/q</c>, a client creates <c>zookeeper_limits</c> and
/// <c>zookeeper_stats</c> under <c>/zookeeper/quota/q</c>. The state machine tracks the usage in
/// <c>zookeeper_stats</c>.
/// </summary>
internal static class ZnodeQuota
{
    private const string Limits = "/zookeeper_limits";
    private const string Stats = "/zookeeper_stats";
    private const int MaxTextBytes = 256;

    // Every write looks up a quota at each level of its path, so the depth bounds the cost of a write.
    private const int MaxDepth = Costs.MaxZnodeQuotaDepth;

    /// <summary>Returns whether a path would set a quota on a znode below the maximum depth.</summary>
    public static bool IsTooDeep(string path) =>
        path.EndsWith(Limits, StringComparison.Ordinal)
        && path.StartsWith(ZnodePaths.Quotas + '/', StringComparison.Ordinal)
        && path.AsSpan(ZnodePaths.Quotas.Length).Count('/') > MaxDepth + 1;

    /// <summary>Returns whether adding znodes and bytes at a path would exceed a hard limit.</summary>
    public static bool Exceeds(ZnodeEdit edit, string path, int count, int bytes)
    {
        if (
            (count <= 0 && bytes <= 0)
            || FindNearest(edit, path) is not { } quota
            || edit.Find(quota + Stats) is not { } stats
        )
        {
            return false;
        }

        var limits = edit.Find(quota + Limits)!;
        return IsOver(count, "count", "countHardLimit") || IsOver(bytes, "bytes", "byteHardLimit");

        bool IsOver(int added, string used, string limit) =>
            added > 0 && Field(limits, limit) is >= 0 and var max && Field(stats, used) + added > max;
    }

    /// <summary>Adds znodes and bytes at a path to the usage of its quota.</summary>
    public static void Charge(ZnodeEdit edit, string path, int count, int bytes)
    {
        if (
            (count == 0 && bytes == 0)
            || FindNearest(edit, path) is not { } quota
            || edit.Find(quota + Stats) is not { } stats
        )
        {
            return;
        }

        edit.SetUsage(quota + Stats, Text(Field(stats, "count") + count, Field(stats, "bytes") + bytes));
    }

    /// <summary>
    /// Returns the subtree that the statistics znode at <paramref name="path"/> tracks, or null for other znodes.
    /// </summary>
    public static string? CountedBy(string path) =>
        path.StartsWith(ZnodePaths.Quotas + '/', StringComparison.Ordinal)
        && path.EndsWith(Stats, StringComparison.Ordinal)
            ? path[ZnodePaths.Quotas.Length..^Stats.Length]
            : null;

    /// <summary>
    /// Computes the usage of a subtree in <paramref name="tree"/>, including the staged changes in
    /// <paramref name="staged"/>.
    /// </summary>
    public static byte[] GetUsage(ZnodeTree tree, Dictionary<string, Znode?> staged, string path)
    {
        var (count, bytes) = tree.Find(path) is { } top
            ? (1 + tree.CountDescendants(path), top.Length + tree.BytesOfDescendants(path))
            : (0, 0);
        var below = path + '/';
        foreach (
            var (changed, now) in staged.Where(node =>
                node.Key == path || node.Key.StartsWith(below, StringComparison.Ordinal)
            )
        )
        {
            if (tree.Find(changed) is { } before)
            {
                count--;
                bytes -= before.Length;
            }

            if (now is not null)
            {
                count++;
                bytes += now.Length;
            }
        }

        return Text(count, bytes);
    }

    /// <summary>Returns the path of the innermost quota that applies to a path, or null.</summary>
    private static string? FindNearest(ZnodeEdit edit, string path)
    {
        if (edit.Find(ZnodePaths.Quotas)!.Children.Count == 0)
        {
            return null;
        }

        var quotaPath = ZnodePaths.Quotas;
        var nearest = default(string);
        foreach (var name in path.Split('/', MaxDepth + 2).Skip(1).Take(MaxDepth))
        {
            quotaPath += "/" + name;
            if (edit.Find(quotaPath) is null)
            {
                break;
            }

            if (edit.Find(quotaPath + Limits) is not null)
            {
                nearest = quotaPath;
            }
        }

        return nearest;
    }

    /// <summary>
    /// Parses a field from data such as <c>count=-1,bytes=-1=;byteHardLimit=5</c>. Returns -1 if it is missing.
    /// </summary>
    private static long Field(Znode node, string name)
    {
        var words = Encoding
            .UTF8.GetString(node.Data.GetValueOrDefault().Span[..Math.Min(node.Length, MaxTextBytes)])
            .Split(',', ';', '=');
        var value = words.SkipWhile(word => word != name).ElementAtOrDefault(1);
        return long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number)
            ? number
            : -1;
    }

    private static byte[] Text(long count, long bytes) =>
        Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"count={count},bytes={bytes}"));
}
