using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that switch authentication on and off.</summary>
internal static class AuthCommands
{
    internal static Command Create() =>
        CtlCommand.Group(
            "auth",
            "Enable or disable authentication.",
            CtlCommand.Online("status", "Show whether authentication is enabled.", StatusAsync, []),
            CtlCommand.Online(
                "enable",
                "Require a user for every request.",
                EnableAsync,
                [],
                "Run 'paxosctl user add root' first."
            ),
            CtlCommand.Online("disable", "Give every client full access. Users and roles remain.", DisableAsync, [])
        );

    private static async Task<int> StatusAsync(Session session)
    {
        var client = session.Cluster.ConnectAnonymously(session.Cluster.Endpoints);
        return Print(session, await client.Auth.IsEnabledAsync(session.Cancellation));
    }

    private static async Task<int> EnableAsync(Session session)
    {
        await session.Client.Auth.EnableAsync(session.Cancellation);
        return Print(session, isEnabled: true);
    }

    private static async Task<int> DisableAsync(Session session)
    {
        await session.Client.Auth.DisableAsync(session.Cancellation);
        return Print(session, isEnabled: false);
    }

    private static int Print(Session session, bool isEnabled)
    {
        var text = isEnabled
            ? "authentication is enabled: clients need a user (--user, PAXOSCTL_USER or a client certificate)"
            : "authentication is disabled: every client has full access";
        session.Output.Result(text, new { Enabled = isEnabled });
        return Ctl.Success;
    }
}
