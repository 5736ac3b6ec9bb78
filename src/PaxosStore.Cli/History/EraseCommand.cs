using System.Text.Json.Nodes;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.History;

/// <summary>Erases all past values.</summary>
internal static class EraseCommand
{
    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "erase-history",
            "Erase all past values on every member, such as a leaked secret.",
            RunAsync,
            [Confirmation.Yes],
            "Delete or overwrite the secret first. The command compacts the history. Each member then deletes its "
                + "history files and replaces its snapshots and its journal, within seconds or at its next start. "
                + "Backups, the audit log and set-aside files stay as they are."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        await Confirmation.RequireAsync(context, "No earlier change can be seen or undone afterwards.");
        var revision = await context.EraseHistoryAsync();
        context.Output.Result(
            $"erased the history before revision {revision}",
            new JsonObject { ["revision"] = revision }
        );
        context.Output.Warn("note: the members now rewrite their files; older backups still hold the erased values");
        return Ctl.Success;
    }
}
