using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup;

namespace PaxosStore.Cli.Offline;

/// <summary>Marks a directory for a new cluster, after the loss of a majority.</summary>
internal static class RecoverCommand
{
    private const string Confirmation = "accept";

    private static readonly Option<bool> AcceptDataLoss = Symbols.Switch(
        "--i-accept-data-loss",
        "Skip the confirmation prompt."
    );

    private static readonly Option<long?> RevisionBump = Symbols.Integer(
        "--revision-bump",
        "N",
        "Add N to the revision; it must exceed the number of lost writes (default: follow the clock).",
        min: 1,
        RestoreCommand.MaxRevisionBump
    );

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "recover",
            "Create a single-member cluster from a surviving member after quorum is lost.",
            RunAsync,
            [.. MemberDirectory.Options, RevisionBump, AcceptDataLoss],
            "Use this only if you cannot restart a majority of the members. Writes that did not reach the surviving "
                + "member are lost. Stop all members first, and choose the member with the highest applied slot. A "
                + "member that returns with its old data stops when it reaches the survivor at its old peer URL."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var directory = MemberDirectory.FindExisting(context);
        string[] dataFiles = ["identity", "journal", "snapshots"];
        if (!dataFiles.Any(name => Path.Exists(directory.PathOf(name))))
        {
            throw new CtlException(
                $"{directory.Path} contains no journal or snapshots, so there is nothing to recover from: specify "
                    + "the data directory of a member that has been started before"
            );
        }

        using var directoryLock = directory.Lock();
        var displaced = directory.PathOf(DataFileNames.Displaced);
        if (File.Exists(displaced))
        {
            throw new CtlException(
                $"another cluster has taken this member's place, and {directory.Path} lacks all its writes. Recover a "
                    + $"member of that cluster, or restore its backup. If none is left, delete {displaced}, which says: "
                    + (await File.ReadAllTextAsync(displaced, context.Cancellation)).Trim()
            );
        }

        context.Output.Warn(FormatWarning(directory.Path));
        if (!context.Get(AcceptDataLoss))
        {
            await ConfirmAsync(context);
        }

        var request = new JsonObject { ["revisionBump"] = context.Get(RevisionBump) };
        var marker = directory.WriteMarker(DataFileNames.Recover, request.ToJsonString());
        context.Output.Result(FormatNextSteps(directory, marker), new JsonObject { ["marker"] = marker });
        return Ctl.Success;
    }

    private static string FormatWarning(string directory) =>
        $"""

            WARNING: this creates a new SINGLE-MEMBER cluster from {directory}.

              * Acknowledged writes that did not reach this member ARE LOST.
              * Writes that were reported as failed may take effect.
              * All leases and sessions end, and their keys and locks are released.
              * The old members stop for good when they reach this one at its peer URL. Until then, an old majority
                that returns serves as a second cluster: stop those members where you can.
              * If a majority of the members or their disks can be restored, do that instead.
              * Copy {directory} to a safe place first.

            """;

    private static async Task ConfirmAsync(CommandContext context)
    {
        if (!context.Prompts.CanAsk)
        {
            throw new UsageException("no changes were made; to continue, add --i-accept-data-loss");
        }

        var answer = await context.Prompts.AskAsync($"Type '{Confirmation}' to continue:");
        if (answer.Trim() != Confirmation)
        {
            throw new CtlException("no changes were made");
        }
    }

    private static string FormatNextSteps(MemberDirectory directory, string marker) =>
        $"""
            {directory.Path} is marked. Now {directory.HowToStart}.
            The member forms a cluster of its own, with a new cluster ID. It keeps the old journal and snapshots
            as *.replaced-N; delete them once the new cluster has a backup.

            Then bring back the other members, one at a time. Run 'paxosctl member add PEER-URL', and start the
            member with an empty data directory. Its configuration must name a running member, in 'initial-cluster'
            or in 'join'.

            To cancel the recovery before the member starts, delete {marker}.
            """;
}
