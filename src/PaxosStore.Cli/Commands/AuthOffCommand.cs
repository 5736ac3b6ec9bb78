using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Commands;

/// <summary>Restores access after root's password is lost.</summary>
internal static class AuthOffCommand
{
    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "auth-off",
            "Disable authentication at the next start, to reset a lost root password.",
            Run,
            [CommonOptions.DataDirectory],
            "Stop one member, run this command on its data directory, and restart it. When the cluster has a quorum, "
                + "authentication is disabled on all members. Users and roles are preserved. Then set a new password "
                + "and enable authentication again."
        );

    private static Task<int> Run(Session session)
    {
        var directory = Path.GetFullPath(session.GetRequired(CommonOptions.DataDirectory));
        if (!Directory.Exists(directory))
        {
            throw new CtlException($"{directory} does not exist: specify the data directory of a member");
        }

        // Hold the directory lock, so that no node can start during this command.
        using var directoryLock = RecoverCommand.LockDirectory(directory);
        var marker = Path.Combine(directory, "auth-off.json");
        Durable.WriteFile(marker, """{"version":1}""");
        session.Output.Result(
            $"""
            {directory} is marked. Authentication will be disabled on all members when this node restarts
            and the cluster has a quorum. Anyone who can reach a client port will then have full access.
            Set a new password and enable authentication again immediately:

              paxosctl user passwd root
              paxosctl auth enable

            To undo this before the node has started, delete {marker}.
            """,
            new JsonObject { ["marker"] = marker }
        );
        return Task.FromResult(Ctl.Success);
    }
}
