using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.Etcd;

/// <summary>Log messages of the etcd API. Client errors are not logged.</summary>
internal static partial class Log
{
    [LoggerMessage(
        EventId = 2001,
        Level = LogLevel.Error,
        Message = "unexpected failure of request {Method}; please report it with the lines below"
    )]
    internal static partial void RequestFailed(this ILogger logger, string method, Exception exception);

    [LoggerMessage(
        EventId = 2020,
        Level = LogLevel.Warning,
        Message = "refused a keep-alive from {Peer} without valid credentials, so its lease will expire; the client "
            + "must sign in again. Patroni before 4.0.8, and 4.1.0, do not: restart it, and then upgrade it"
    )]
    internal static partial void KeepAliveRefused(this ILogger logger, string peer);
}
