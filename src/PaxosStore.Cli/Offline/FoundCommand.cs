using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup;

namespace PaxosStore.Cli.Offline;

/// <summary>Lets an empty directory found a cluster, once.</summary>
internal static class FoundCommand
{
    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "found",
            "Let an empty data directory found a new, empty cluster once.",
            Run,
            [.. MemberDirectory.Options],
            "A member with 'auto-found = false' founds a cluster only after this command. Run it for every member in "
                + "initial-cluster, and start them; the first 'deploy' does both. Never run it for a member "
                + "that has lost its disk: that one replaces itself."
        );

    private static Task<int> Run(CommandContext context)
    {
        var directory = MemberDirectory.Find(context);
        if (directory.Config is { } config && config.Get("join") is not null)
        {
            throw new CtlException(
                $"{config.Path} has 'join', so this member joins a running cluster and founds none: start it without "
                    + "this command"
            );
        }

        using var directoryLock = directory.LockEmpty(
            "a member with data needs no founding, so start it as it is, or move the directory away to give its data up"
        );
        var marker = directory.WriteMarker(DataFileNames.Found, """{"version":1}""");
        context.Output.Result(
            $"""
            {directory.Path} is marked. Now {directory.HowToStart}.
            The cluster is founded once every member in initial-cluster has started with such a mark.

            To undo this before then, stop the member and delete {marker}.
            """,
            new JsonObject { ["marker"] = marker }
        );
        return Task.FromResult(Ctl.Success);
    }
}
