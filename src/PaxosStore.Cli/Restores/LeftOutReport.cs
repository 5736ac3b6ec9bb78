using System.Text.Json;
using System.Text.Json.Nodes;
using PaxosStore.Kv.History;

namespace PaxosStore.Cli.Restores;

/// <summary>Shows what a restore or a revert leaves out.</summary>
internal static class LeftOutReport
{
    /// <summary>
    /// Prints one line for each reason, such as <c>left out: 3 keys whose time to live has passed</c>.
    /// </summary>
    internal static void Show(CommandContext context, string label, LeftOut leftOut, string noun)
    {
        foreach (var (reason, count) in leftOut.Counts)
        {
            context.Output.Warn($"{label}: {Units.Count(count, noun)} {LeftOut.Describe(reason)}");
        }
    }

    /// <summary>Returns the end of a result line, so that it does not read as a complete success.</summary>
    internal static string Sum(LeftOut leftOut, string noun) =>
        leftOut.Total > 0 ? $", without {Units.Count(leftOut.Total, noun)}" : "";

    internal static JsonObject ToJson(LeftOut leftOut) =>
        new(
            from pair in leftOut.Counts
            select KeyValuePair.Create(
                JsonNamingPolicy.SnakeCaseLower.ConvertName($"{pair.Key}"),
                (JsonNode?)pair.Value
            )
        );
}
