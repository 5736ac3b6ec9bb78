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
}
