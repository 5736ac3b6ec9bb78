using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;
using PaxosStore.Client;

namespace PaxosStore.Cli.Migration;

/// <summary>What a migration reports before it changes anything.</summary>
internal sealed class MigrationPlan
{
    internal static readonly Option<bool> AllowDifferences = Symbols.Switch(
        "--allow-differences",
        "Continue even if clients would get other answers than from the source."
    );

    /// <summary>What will be migrated.</summary>
    internal List<string> Migrates { get; } = [];

    /// <summary>What will not be migrated, or not unchanged.</summary>
    internal List<string> Stays { get; } = [];

    /// <summary>The settings and the callers for which the cluster may answer otherwise.</summary>
    internal List<string> Differences { get; } = [];

    /// <summary>
    /// The differences that stop the migration, each with its counterpart: the cluster would refuse a request that the
    /// source serves, or give it another answer.
    /// </summary>
    internal List<string> Breaks { get; } = [];

    /// <summary>The source's restrictions that the cluster would not keep, each with the step that mends it.</summary>
    internal List<string> Dropped { get; } = [];

    /// <summary>The estimated time of the copy and the comparison, during which nobody may write.</summary>
    internal TimeSpan Pause { get; set; }

    /// <summary>Shows the plan and asks. Returns false after a dry run, whose result it has written.</summary>
    /// <exception cref="CtlException">
    /// A restriction would be dropped or an answer would change without permission, or the user declines.
    /// </exception>
    internal async Task<bool> ConfirmAsync(CommandContext context, string consequence)
    {
        var dropped = Dropped.Distinct().Select(line => $"  {line}").ToList();
        var isRefused = dropped.Count > 0 && !context.Get(AccessChange.Allow);
        var isBroken = Breaks.Count > 0 && !context.Get(AllowDifferences);
        Differences.InsertRange(0, isBroken && !isRefused ? [] : Breaks);
        var seconds = Math.Max(1, Math.Ceiling(Pause.TotalSeconds));
        string[] lines =
        [
            "will be migrated:",
            .. Migrates.Select(line => $"  {line}"),
            "will not be migrated:",
            .. Stays.Select(line => $"  {line}"),
            .. Differences.Take(1).Select(_ => "will differ:"),
            .. Differences.Select(line => $"  {line}"),
            .. dropped.Count == 0 || isRefused ? [] : dropped.Prepend("will be dropped:"),
            $"the copy will take about {seconds} s, and nobody can write meanwhile",
        ];
        context.Output.Warn(string.Join('\n', lines));
        if (isRefused)
        {
            throw new CtlException(
                "no changes were made, because the cluster would not keep these restrictions:\n"
                    + string.Join('\n', dropped)
                    + $"\nTo migrate without them, add {AccessChange.Allow.Name}"
            );
        }

        if (isBroken)
        {
            throw new CtlException(
                "no changes were made, because clients would get other answers:\n"
                    + string.Concat(Breaks.Select(line => $"  {line}\n"))
                    + $"To migrate all the same, add {AllowDifferences.Name}"
            );
        }

        if (context.Get(Confirmation.DryRun))
        {
            context.Output.Result("no changes were made", ToJson(isDryRun: true));
            return false;
        }

        await Confirmation.RequireAsync(context, consequence);
        return true;
    }

    /// <summary>Asks the members for a backup of the data that a copy has added. A failure only warns.</summary>
    internal static async Task RequestBackupsAsync(CommandContext context)
    {
        List<string> members = [];
        foreach (
            var answer in (await HealthAnswer.AskAllMembersAsync(context)).Where(a => a.Seen?.Own.Backups is not null)
        )
        {
            // Try the client certificate alone first: --user may name a ZooKeeper identity, which can't sign in to this
            // API.
            if (
                await RequestAsync(context.Cluster.ConnectAnonymously([answer.Endpoint])) is not null
                && await RequestAsync(context.Cluster.Connect(answer.Endpoint)) is { } failure
            )
            {
                context.Output.Warn($"warning: {answer.Seen!.Own.Name} takes no backup now ({failure.Reason})");
            }
            else
            {
                members.Add(answer.Seen!.Own.Name);
            }
        }

        context.Output.Warn(
            members.Count > 0
                ? $"a backup has been requested on {string.Join(", ", members)}"
                : "no member at --endpoints takes a backup now: run 'paxosctl snapshot save'"
        );

        async Task<PaxosStoreException?> RequestAsync(PaxosStoreClient client) =>
            (await new RestoreCalls(context, client).RequestBackupAsync().TryAsync()).Failure;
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
            ["migrates"] = new JsonArray([.. Migrates.Select(line => JsonValue.Create(line))]),
            ["stays"] = new JsonArray([.. Stays.Select(line => JsonValue.Create(line))]),
            ["differences"] = new JsonArray([.. Differences.Select(line => JsonValue.Create(line))]),
            ["dropped"] = new JsonArray([.. Dropped.Distinct().Select(line => JsonValue.Create(line))]),
            ["pause_seconds"] = Math.Round(Pause.TotalSeconds, 3),
            ["dry_run"] = isDryRun,
        };
}
