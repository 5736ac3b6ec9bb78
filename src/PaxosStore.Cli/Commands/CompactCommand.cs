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

    private static async Task<int> RunAsync(Session session)
    {
        var revision = session.Get(Revision);
        await session.Client.Maintenance.CompactAsync(revision, session.Cancellation);
        session.Output.Result($"compacted revision {revision}", new JsonObject { ["compacted"] = revision });
        return Ctl.Success;
    }
}
