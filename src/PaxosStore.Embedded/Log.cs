using Microsoft.Extensions.Logging;

namespace PaxosStore.Embedded;

internal static partial class Log
{
    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The embedded member has not reached a majority yet. To bootstrap a cluster, start all members with the same "
            + "Members. To join a running cluster instead, set Join to the peer URL of one of its members."
    )]
    internal static partial void NotReady(this ILogger logger);

    [LoggerMessage(2, LogLevel.Information, "{Reason}")]
    internal static partial void RunsAsClient(this ILogger logger, string reason);

    [LoggerMessage(3, LogLevel.Warning, "{Problem}")]
    internal static partial void MembersAreMissing(this ILogger logger, string problem);

    [LoggerMessage(4, LogLevel.Information, "All members of the store work again.")]
    internal static partial void MembersWork(this ILogger logger);
}
