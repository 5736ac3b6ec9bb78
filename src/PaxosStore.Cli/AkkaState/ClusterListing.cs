using System.Globalization;
using System.Text.Json.Nodes;
using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.Cli.Output;
using PaxosStore.Client;
using PaxosStore.Formats;

namespace PaxosStore.Cli.AkkaState;

/// <summary>Prints the nodes of each Akka cluster, their work, and the last downing.</summary>
internal static class ClusterListing
{
    internal static async Task PrintAsync(CommandContext context, KeyLayout layout, string? system)
    {
        var read = Transaction.Of(
            Operation.Get(KeyRange.Prefix(system is null ? layout.Clusters : layout.Cluster(system))),
            Operation.Get(KeyRange.Prefix(layout.Leases))
        );
        var results = (await context.Client.CommitAsync(read, context.Cancellation)).Results;
        var ranges = results.Cast<RangeResult>().ToArray();
        AkkaCluster[] clusters = [.. AkkaCluster.ReadAll(layout, ranges[0].Entries, ranges[1].Entries)];
        if (clusters is [] && system is not null)
        {
            throw new CtlException(
                $"{layout.Clusters} has no cluster '{system}': 'paxosctl akka' shows all; {AkkaCommand.PrefixHint}"
            );
        }

        if (clusters is [])
        {
            context.Output.Warn($"note: {layout.Clusters} has no cluster; {AkkaCommand.PrefixHint}");
        }

        if (context.Output.IsJson)
        {
            context.Output.JsonArray(clusters.Select(ToJson));
            return;
        }

        foreach (var (index, cluster) in clusters.Index())
        {
            var title = $"cluster {SafeText.Escape(cluster.System)} has {Units.Count(cluster.Nodes.Length, "node")}";
            context.Output.Line(index == 0 ? title : $"\n{title}");
            Print(context.Output, cluster);
        }
    }

    private static void Print(Printer output, AkkaCluster cluster)
    {
        if (cluster.Nodes.Length > 0)
        {
            output.Line("");
            output.Table(cluster.Nodes, new("node", node => node.Name), new("state", node => node.State));
        }

        if (cluster.Work.Length > 0)
        {
            output.Line("");
            output.Table(
                cluster.Work,
                new("node", work => work.Node),
                new("runs", work => work.Held.IsShard ? Units.Count(work.Count, "shard") : "singleton"),
                new("role", work => work.Held.Role),
                new("name", work => work.Held.Name)
            );
        }

        output.Line($"\nlast downing: {(cluster.LastDowning is { } last ? SafeText.Escape(Describe(last)) : "none")}");
    }

    private static string Describe(Exclusion downing) =>
        $"{string.Join(", ", downing.Nodes)} at {TimeOf(downing) ?? "an unknown time"}: {downing.Reason} "
        + $"(recorded by {downing.DecidedBy})";

    private static string? TimeOf(Exclusion downing) =>
        downing.At?.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);

    private static JsonObject ToJson(AkkaCluster cluster) =>
        new()
        {
            ["system"] = cluster.System,
            ["nodes"] = new JsonArray([
                .. cluster.Nodes.Select(node => new JsonObject { ["name"] = node.Name, ["state"] = node.State }),
            ]),
            ["singletons"] = new JsonArray([.. cluster.Work.Where(work => !work.Held.IsShard).Select(ToJson)]),
            ["shards"] = new JsonArray([.. cluster.Work.Where(work => work.Held.IsShard).Select(ToJson)]),
            ["last_downing"] = cluster.LastDowning is { } last ? ToJson(last) : null,
        };

    private static JsonObject ToJson(AkkaWork work) =>
        new()
        {
            ["name"] = work.Held.Name,
            ["role"] = work.Held.Role is "" ? null : work.Held.Role,
            ["node"] = work.Node,
            ["count"] = work.Count,
        };

    private static JsonObject ToJson(Exclusion downing) =>
        new()
        {
            ["nodes"] = new JsonArray([.. downing.Nodes.Select(node => (JsonNode)node)]),
            ["reason"] = downing.Reason,
            ["time"] = TimeOf(downing),
            ["recorded_by"] = downing.DecidedBy,
        };
}
