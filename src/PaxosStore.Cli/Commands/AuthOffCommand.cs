using PaxosStore.Formats;

namespace PaxosStore.Cli.Commands;

/// <summary>Restores access after root's password is lost.</summary>
internal static class AuthOffCommand
{
    internal static async Task<int> RunAsync(Session session)
    {
        var directory = Path.GetFullPath(
            session.Option("data-dir")
                ?? throw session.Usage("--data-dir is required: the directory of a stopped member")
        );
        if (!Directory.Exists(directory))
        {
            throw new CtlException($"{directory} does not exist: specify the data directory of a member");
        }

        // Hold the directory lock, so that no node can start during this command.
        using var directoryLock = RecoverCommand.LockDirectory(directory);
        var marker = Path.Combine(directory, "auth-off.json");
        Durable.WriteFile(marker, """{"version":1}""");
        await session.PrintAsync(
            $"""
            {directory} is marked. Authentication will be disabled on all members when this node restarts
            and the cluster has a quorum. Anyone who can reach a client port will then have full access.
            Set a new password and enable authentication again immediately:

              etcdctl user passwd root
              etcdctl auth enable

            To undo this before the node has started, delete {marker}.
            """
        );
        return Ctl.Success;
    }
}
