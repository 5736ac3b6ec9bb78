using System.Text.RegularExpressions;

namespace PaxosStore.Cluster.Tests.ZooKeeper;

/// <summary>Reads the output of ZooKeeper's CLI, which prints events at any time, also within another line.</summary>
internal static partial class ZkCliOutput
{
    /// <summary>Returns the output of the commands alone.</summary>
    internal static string RemoveEvents(string output) => EventRegex().Replace(output, "");

    /// <summary>Returns the events of watches on nodes.</summary>
    internal static IEnumerable<string> FindWatchEvents(string output) =>
        EventRegex()
            .Matches(output)
            .Select(line => line.Value)
            .Where(line => line.Contains("path:/", StringComparison.Ordinal));

    [GeneratedRegex(@"(\nWATCHER::|\nWatchedEvent .*|SLF4J: .*)\n")]
    private static partial Regex EventRegex();
}
