using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>Log messages of the HTTP facade. Client errors are not logged.</summary>
internal static partial class Log
{
    [LoggerMessage(
        EventId = 2060,
        Level = LogLevel.Error,
        Message = "unexpected failure of an HTTP {Operation}; please report it with the lines below"
    )]
    internal static partial void HttpRequestFailed(this ILogger logger, Exception exception, string operation);

    [LoggerMessage(EventId = 2061, Level = LogLevel.Warning, Message = "{Obstacle}")]
    internal static partial void MappingServesNobody(this ILogger logger, string obstacle);
}
