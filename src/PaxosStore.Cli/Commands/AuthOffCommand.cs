using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup;

namespace PaxosStore.Cli.Commands;

/// <summary>Restores access after root's password is lost.</summary>
internal static class AuthOffCommand
{
    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "auth-off",
            "Disable authentication at the next start, to reset a lost root password.",
            Run,
            [.. NodeDirectory.Options],
            "Stop one member, run this command as root on its host, and restart it. When the cluster has a quorum, "
                + "authentication is disabled on all members. Users and roles are preserved. Then set a new password "
                + "and enable authentication again."
        );

    private static Task<int> Run(Session session)
    {
        var directory = NodeDirectory.FindExisting(session);
        using var directoryLock = directory.Lock();
        var marker = directory.WriteMarker("auth-off.json", """{"version":1}""");
        session.Output.Result(
            $"""
            {directory.Path} is marked. Now {directory.HowToStart}.
            Once the cluster has a quorum, authentication is disabled on all members, and anyone who can connect
            has full access. Set a new password and enable authentication again immediately:

              paxosctl user passwd root
              paxosctl auth enable

            To undo this before the member has started, delete {marker}.
            """,
            new JsonObject { ["marker"] = marker }
        );
        return Task.FromResult(Ctl.Success);
    }
}
