using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup;

namespace PaxosStore.Cli.Offline;

/// <summary>Lets an empty directory bootstrap a cluster, once.</summary>
internal static class BootstrapCommand
{
    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "bootstrap",
            "Let an empty data directory bootstrap a new, empty cluster once.",
            Run,
            [.. MemberDirectory.Options],
            "A member with 'auto-bootstrap = false' bootstraps a cluster only after this command. Run it for every "
                + "member in initial-cluster, and start them; the first 'deploy' does both. Never run it for a member "
                + "that has lost its disk: that one replaces itself."
        );

    private static Task<int> Run(CommandContext context)
    {
        var directory = MemberDirectory.Find(context);
        if (directory.Config is { } config && config.Get("join") is not null)
        {
            throw new CtlException(
                $"{config.Path} has 'join', so this member joins a running cluster and bootstraps none: "
                    + "start it without this command"
            );
        }

        using var directoryLock = directory.LockEmpty(
            "a member with data needs no bootstrap: start it as it is, or move the directory away to give its data up"
        );
        var marker = directory.WriteMarker(DataFileNames.Bootstrap, """{"version":1}""");
        context.Output.Result(
            $"""
            {directory.Path} is marked. Now {directory.HowToStart}.
            The cluster is bootstrapped once every member in initial-cluster has started with such a mark.

            To undo this before then, stop the member and delete {marker}.
            """,
            new JsonObject { ["marker"] = marker }
        );
        return Task.FromResult(Ctl.Success);
    }
}
