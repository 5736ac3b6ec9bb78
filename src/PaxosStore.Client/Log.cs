using Microsoft.Extensions.Logging;

namespace PaxosStore.Client;

internal static partial class Log
{
    [LoggerMessage(1, LogLevel.Warning, "The member at {Endpoint} does not serve requests: {Reason}.")]
    internal static partial void MemberUnavailable(this ILogger logger, string endpoint, string reason);

    [LoggerMessage(2, LogLevel.Information, "The member at {Endpoint} serves requests again.")]
    internal static partial void MemberAvailable(this ILogger logger, string endpoint);

    [LoggerMessage(3, LogLevel.Warning, "Lease {LeaseId:x} is lost, with any lock on it. {Reason}")]
    internal static partial void LeaseLost(this ILogger logger, long leaseId, string reason);

    [LoggerMessage(4, LogLevel.Warning, "The release of lease {LeaseId:x} failed, so it may have to expire. {Reason}")]
    internal static partial void ReleaseFailed(this ILogger logger, long leaseId, string reason);

    [LoggerMessage(5, LogLevel.Debug, "A renewal that bypasses the busy thread pool failed at {Endpoint}: {Reason}")]
    internal static partial void RescueFailed(this ILogger logger, string endpoint, string reason);
}
