using System.Collections.Immutable;

namespace PaxosStore.Kv.Znodes;

/// <summary>ZooKeeper's rules for paths.</summary>
internal static class ZnodePaths
{
    public const string Root = "/";
    public const string System = "/zookeeper";
    public const string Quotas = "/zookeeper/quota";
    public const string Config = "/zookeeper/config";

    /// <summary>The znodes below the root that every tree has.</summary>
    public static ImmutableArray<string> BuiltIn { get; } = [System, Config, Quotas];

    public static bool IsBuiltIn(string path) => path is Root or System or Quotas or Config;

    /// <summary>Whether the path can be split into parent and name. It may still be invalid.</summary>
    public static bool HasParent(string path) =>
        path.Contains('/', StringComparison.Ordinal) && !path.Contains('\0', StringComparison.Ordinal);

    public static string GetParent(string path) => path.LastIndexOf('/') is > 0 and var slash ? path[..slash] : Root;

    /// <summary>Returns the base for child paths: the path itself, or an empty string for the root.</summary>
    public static string GetStem(string path) => path == Root ? "" : path;

    public static bool IsValid(string path)
    {
        if (path == Root)
        {
            return true;
        }

        if (!path.StartsWith('/'))
        {
            return false;
        }

        var names = path.AsSpan(1);
        foreach (var name in names.Split('/'))
        {
            if (names[name] is "" or "." or "..")
            {
                return false;
            }
        }

        foreach (var letter in names)
        {
            if (letter is <= '\u001F' or (>= '\u007F' and <= '\u009F') or (>= '\uD800' and <= '\uF8FF') or >= '\uFFF0')
            {
                return false;
            }
        }

        return true;
    }
}
