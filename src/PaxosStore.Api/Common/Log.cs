using System.Net;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Common;

/// <summary>Log messages of all APIs.</summary>
internal static partial class Log
{
    [LoggerMessage(
        EventId = 2006,
        Level = LogLevel.Warning,
        Message = "connections that have not signed in use more than {MaxBytes} bytes, so the member is closing some "
            + "of them, starting with {Client}; if these clients are yours, give them credentials or raise "
            + "--max-unauthenticated-bytes"
    )]
    internal static partial void UnauthenticatedBudgetExceeded(this ILogger logger, long maxBytes, EndPoint? client);

    [LoggerMessage(
        EventId = 2010,
        Level = LogLevel.Debug,
        Message = "could not renew {Count} tokens ({Code}); retrying on their next use"
    )]
    internal static partial void TokensNotRenewed(this ILogger logger, int count, KvErrorCode code);

    [LoggerMessage(
        EventId = 2011,
        Level = LogLevel.Warning,
        Message = "rejecting new client connections: {Count} connections are already open; raise the open file limit "
            + "(ulimit -n, or LimitNOFILE in systemd)"
    )]
    internal static partial void ConnectionLimitReached(this ILogger logger, int count);
}
