using Microsoft.Extensions.Logging;

namespace PaxosStore.Extensions;

internal static partial class Log
{
    [LoggerMessage(1, LogLevel.Information, "This instance leads {Election} with fencing token {FencingToken}.")]
    internal static partial void Elected(this ILogger logger, string election, long fencingToken);

    [LoggerMessage(2, LogLevel.Information, "This instance no longer leads {Election}.")]
    internal static partial void NoLongerLeader(this ILogger logger, string election, Exception? cause);

    [LoggerMessage(3, LogLevel.Warning, "The campaign for {Election} starts again: {Reason}")]
    internal static partial void CampaignInterrupted(this ILogger logger, string election, string reason);

    [LoggerMessage(4, LogLevel.Warning, "The configuration below {Prefix} was not reloaded: {Reason}")]
    internal static partial void ReloadFailed(this ILogger logger, string prefix, string reason);
}
