using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Commands;

/// <summary>Marks a directory for a new cluster, after the loss of a majority.</summary>
internal static class RecoverCommand
{
    private const string Confirmation = "accept";

    private static readonly Option<bool> AcceptDataLoss = Symbols.Switch(
        "--i-accept-data-loss",
        "Skip the confirmation prompt."
    );

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "recover",
            "Create a single-member cluster from a surviving node after quorum is lost.",
            RunAsync,
            [CommonOptions.DataDirectory, AcceptDataLoss],
            "Use this only if you cannot restart a majority of the members. Writes that did not reach the surviving "
                + "node are lost. Stop all members first, and choose the member with the highest applied slot. Never "
                + "restart the other members with their old data directories."
        );

    private static async Task<int> RunAsync(Session session)
    {
        var directory = Path.GetFullPath(session.GetRequired(CommonOptions.DataDirectory));
        if (!Directory.Exists(directory))
        {
            throw new CtlException($"{directory} does not exist: specify the data directory of the surviving member");
        }

        string[] dataFiles = ["identity", "journal", "snapshots"];
        if (!dataFiles.Any(name => Path.Exists(Path.Combine(directory, name))))
        {
            throw new CtlException(
                $"{directory} contains no journal or snapshots, so there is nothing to recover from: specify "
                    + "the data directory of a member that has been started before"
            );
        }

        // Hold the directory lock, so that no node can start during this command.
        using var directoryLock = LockDirectory(directory);
        session.Output.Warn(FormatWarning(directory));
        if (!session.Get(AcceptDataLoss))
        {
            await ConfirmAsync(session);
        }

        var marker = Path.Combine(directory, "recover.json");
        Durable.WriteFile(marker, """{"version":1}""");
        session.Output.Result(FormatNextSteps(directory), new JsonObject { ["marker"] = marker });
        return Ctl.Success;
    }

    private static string FormatWarning(string directory) =>
        $"""

            WARNING: this creates a new SINGLE-MEMBER cluster from {directory}.

              * Acknowledged writes that did not reach this member ARE LOST.
              * Writes that were reported as failed may take effect.
              * All leases and sessions end, and their keys and locks are released.
              * Stop the other members and move their data directories away. If they restart with their old data,
                the old cluster will run alongside the new one.
              * If a majority of the members or their disks can be restored, do that instead.
              * Copy {directory} to a safe place first.

            """;

    private static async Task ConfirmAsync(Session session)
    {
        if (!session.Prompts.CanAsk)
        {
            throw new UsageException("no changes were made; to continue, add --i-accept-data-loss");
        }

        var answer = await session.Prompts.AskAsync($"Type '{Confirmation}' to continue:");
        if (answer.Trim() != Confirmation)
        {
            throw new CtlException("no changes were made");
        }
    }

    private static string FormatNextSteps(string directory) =>
        $"""
            {directory} is marked. At its next start, the node forms a single-member cluster with a new cluster ID:

              paxosstore --data-dir {directory} <ALL OTHER FLAGS AS BEFORE>

            It keeps the old journal and snapshots as *.replaced-N; delete them once the new cluster has a backup.
            When it is ready, add the other members one at a time, each with an empty data directory:

              paxosctl --endpoints <ADDRESS>:2379 member add http://<OTHER ADDRESS>:2380

            This prints the command that starts the new member.
            To cancel the recovery before the node starts, delete {Path.Combine(directory, "recover.json")}.
            """;

    internal static FileStream? LockDirectory(string directory)
    {
        var path = Path.Combine(directory, "LOCK");
        if (!File.Exists(path))
        {
            return null;
        }

        try
        {
            return new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e)
        {
            throw new CtlException($"{directory} is in use by a running node ({e.Message}): stop it first");
        }
    }
}
