using Microsoft.Extensions.Logging;

namespace PaxosStore.Embedded;

internal static partial class Log
{
    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The embedded member has not reached a majority yet. To found a cluster, start all members with the same "
            + "Members. To join a running cluster instead, call PaxosStoreClient.Members.AddAsync on one of its "
            + "members, and start this one with Join=true on an empty DataDirectory."
    )]
    internal static partial void NotReady(this ILogger logger);
}
