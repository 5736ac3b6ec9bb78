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
}
