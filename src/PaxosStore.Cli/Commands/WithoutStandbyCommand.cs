using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup;

namespace PaxosStore.Cli.Commands;

/// <summary>
/// Ends a voter's wait for the standby. The request is a file in the data directory, because a cluster without a leader
/// can't check a user's password.
/// </summary>
internal static class WithoutStandbyCommand
{
    // The member looks for the file once a second.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "start-without-standby",
            "Let the voter on this host run for leader although the standby does not answer.",
            RunAsync,
            [.. MemberDirectory.Options],
            "After all voters have restarted, they wait for the standby, because it may have taken over meanwhile. "
                + "Make sure that it has not: otherwise both sites will take writes. Then run this command as root on "
                + "the host of one waiting voter. It counts until that member restarts. If the standby is gone for "
                + "good, remove it afterward."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var directory = MemberDirectory.FindExisting(context);
        if (!directory.IsInUse())
        {
            throw new CtlException($"no member runs on {directory.Path}: start it first, and repeat this command");
        }

        var request = directory.WriteMarker(DataFileNames.WithoutStandby, "");
        try
        {
            for (var waited = TimeSpan.Zero; File.Exists(request); waited += PollInterval)
            {
                if (waited >= MaxWait)
                {
                    throw new CtlException(
                        $"the member on {directory.Path} waits for no standby, so nothing was changed: see 'paxosctl "
                            + "doctor'"
                    );
                }

                await Task.Delay(PollInterval, context.Cancellation);
            }
        }
        finally
        {
            File.Delete(request);
        }

        context.Output.Result(
            "the member now runs for leader, and serves once a majority of the voters is running",
            new JsonObject { ["data_dir"] = directory.Path }
        );
        return Ctl.Success;
    }
}
