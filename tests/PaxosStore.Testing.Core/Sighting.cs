namespace PaxosStore.Testing;

/// <summary>
/// A line in the log of <c>PaxosStore.Testing.Application</c>: a node has seen another one up in its own Akka cluster.
/// Akka gives a cluster no ID, so these lines are what tells two clusters apart.
/// </summary>
internal sealed record Sighting(string Node, string Other)
{
    /// <summary>Reads the lines of a log. A line that a crash has torn lacks its last word.</summary>
    public static IEnumerable<Sighting> ReadAll(IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            if (line.Split(' ') is ["node", var node, "sees", var other, "up"])
            {
                yield return new Sighting(node, other);
            }
        }
    }

    /// <summary>Returns the clusters, each with all nodes that it has ever had.</summary>
    public static List<HashSet<string>> FindClusters(IEnumerable<Sighting> sightings)
    {
        List<HashSet<string>> clusters = [];
        foreach (var (node, other) in sightings)
        {
            HashSet<string> merged = [node, other];
            var known = clusters.FindAll(merged.Overlaps);
            known.ForEach(merged.UnionWith);
            clusters = [.. clusters.Except(known), merged];
        }

        return clusters;
    }

    public override string ToString() => $"node {Node} sees {Other} up";
}
