using System.Text.Json.Nodes;
using PaxosStore.Cli.Output;

namespace PaxosStore.Cli.Migration;

/// <summary>What a migration reports before it changes anything.</summary>
internal sealed class MigrationPlan
{
    /// <summary>What will move.</summary>
    internal List<string> Moves { get; } = [];

    /// <summary>What will not move, or not unchanged.</summary>
    internal List<string> Stays { get; } = [];

    /// <summary>The estimated time of the copy and the comparison, during which nobody may write.</summary>
    internal TimeSpan Pause { get; set; }

    /// <summary>Shows the plan and asks. Returns false after a dry run, whose result it has written.</summary>
    /// <inheritdoc cref="Confirmation.RequireAsync" path="/exception"/>
    internal async Task<bool> ConfirmAsync(CommandContext context, string consequence)
    {
        var seconds = Math.Max(1, Math.Ceiling(Pause.TotalSeconds));
        string[] lines =
        [
            "will move:",
            .. Moves.Select(line => $"  {line}"),
            "will not move:",
            .. Stays.Select(line => $"  {line}"),
            $"the copy will take about {seconds} s, and nobody can write meanwhile",
        ];
        context.Output.Warn(string.Join('\n', lines));
        if (context.Get(Confirmation.DryRun))
        {
            context.Output.Result("no changes were made", ToJson(isDryRun: true));
            return false;
        }

        await Confirmation.RequireAsync(context, consequence);
        return true;
    }

    /// <summary>Writes the result of a migration that has ended.</summary>
    internal void Finish(CommandContext context, string result, TimeSpan pause)
    {
        Pause = pause;
        context.Output.Result(result, ToJson(isDryRun: false));
    }

    private JsonObject ToJson(bool isDryRun) =>
        new()
        {
            ["moves"] = new JsonArray([.. Moves.Select(line => JsonValue.Create(line))]),
            ["stays"] = new JsonArray([.. Stays.Select(line => JsonValue.Create(line))]),
            ["pause_seconds"] = Math.Round(Pause.TotalSeconds, 3),
            ["dry_run"] = isDryRun,
        };
}
