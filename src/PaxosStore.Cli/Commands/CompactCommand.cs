using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Commands;

/// <summary>Discards old history.</summary>
internal static class CompactCommand
{
    private static readonly Argument<long> Revision = Symbols.IntegerOperand(
        "REVISION",
        "The oldest revision to keep.",
        min: 0
    );

    internal static CtlCommand Create() =>
        CtlCommand.Online("compact", "Discard the key history before a revision.", RunAsync, [Revision]);

    private static async Task<int> RunAsync(CommandContext context)
    {
        var revision = context.Get(Revision);
        await context.Client.Maintenance.CompactAsync(revision, context.Cancellation);
        context.Output.Result($"compacted revision {revision}", new JsonObject { ["compacted"] = revision });
        return Ctl.Success;
    }
}
