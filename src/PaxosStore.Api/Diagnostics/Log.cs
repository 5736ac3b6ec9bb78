using System.Net;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>Log messages of all APIs.</summary>
internal static partial class Log
{
    [LoggerMessage(
        EventId = 2006,
        Level = LogLevel.Warning,
        Message = "closed the connection of {Client} user='{User}', which held {Bytes} bytes: all clients together "
            + "may use {MaxBytes} bytes of memory; open fewer connections, make the client read its replies or ask "
            + "for less, or raise the memory limit"
    )]
    internal static partial void ConnectionClosedForMemory(
        this ILogger logger,
        EndPoint? client,
        string user,
        long bytes,
        long maxBytes
    );

    [LoggerMessage(
        EventId = 2030,
        Level = LogLevel.Warning,
        Message = "refused a request of {Client} user='{User}', whose connection holds {Bytes} bytes: all clients "
            + "together may use {MaxBytes} bytes of memory; make the client ask for less at once, or raise the memory "
            + "limit"
    )]
    internal static partial void RequestRefusedForMemory(
        this ILogger logger,
        EndPoint? client,
        string user,
        long bytes,
        long maxBytes
    );

    [LoggerMessage(
        EventId = 2031,
        Level = LogLevel.Warning,
        Message = "closed the connection of {Client} for another one: all {Count} places are taken, and this caller "
            + "has not signed in or holds the most; give the clients credentials, or raise the open file limit"
    )]
    internal static partial void ConnectionEvicted(this ILogger logger, EndPoint? client, int count);

    [LoggerMessage(
        EventId = 2032,
        Level = LogLevel.Warning,
        Message = "closed the connection of {Client}: it abandons or resets HTTP/2 streams as fast as it opens them; "
            + "find out what runs there"
    )]
    internal static partial void StreamsResetTooFast(this ILogger logger, EndPoint? client);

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

    [LoggerMessage(
        EventId = 2040,
        Level = LogLevel.Information,
        Message = "the member will listen on {Address} once 'paxosctl migrate etcd' has switched to this cluster"
    )]
    internal static partial void TakeoverWaits(this ILogger logger, EndPoint address);

    [LoggerMessage(EventId = 2041, Level = LogLevel.Information, Message = "listening on {Address} in etcd's place")]
    internal static partial void TookOver(this ILogger logger, EndPoint address);

    [LoggerMessage(
        EventId = 2042,
        Level = LogLevel.Warning,
        Message = "can't listen on {Address} in etcd's place ({Reason}); the member keeps trying. If etcd has started "
            + "again, stop it"
    )]
    internal static partial void TakeoverFailed(this ILogger logger, EndPoint address, string reason);

    [LoggerMessage(
        EventId = 2043,
        Level = LogLevel.Information,
        Message = "no longer listening on {Address}, because the cluster was retired"
    )]
    internal static partial void TakeoverEnded(this ILogger logger, EndPoint address);

    [LoggerMessage(
        EventId = 2044,
        Level = LogLevel.Information,
        Message = "{Change} at={Time:o} user=\"{User}\" address={Address}"
    )]
    internal static partial void DataReplaced(
        this ILogger logger,
        string change,
        DateTimeOffset time,
        string user,
        string address
    );

    [LoggerMessage(
        EventId = 2050,
        Level = LogLevel.Information,
        Message = "slow request ms={Milliseconds} api={Api} user=\"{User}\" address={Address} "
            + "operation=\"{Operation}\" key=\"{Key}\" bytes={Bytes}"
    )]
    internal static partial void SlowRequest(
        this ILogger logger,
        long milliseconds,
        string api,
        string user,
        string address,
        string operation,
        string key,
        long bytes
    );

    [LoggerMessage(
        EventId = 2051,
        Level = LogLevel.Information,
        Message = "permission denied api={Api} user=\"{User}\" address={Address} operation=\"{Operation}\" "
            + "key=\"{Key}\""
    )]
    internal static partial void PermissionDenied(
        this ILogger logger,
        string api,
        string user,
        string address,
        string operation,
        string key
    );

    [LoggerMessage(
        EventId = 2070,
        Level = LogLevel.Warning,
        Message = "broke off a reply to {Client}, which has read nothing of it for {Seconds} s; check that client and "
            + "its network"
    )]
    internal static partial void ReplyNotRead(this ILogger logger, EndPoint? client, double seconds);

    [LoggerMessage(
        EventId = 2079,
        Level = LogLevel.Warning,
        Message = "broke off the TLS handshake of {Client}, which did not go on while other clients waited; check "
            + "that client and its network"
    )]
    internal static partial void HandshakeStalled(this ILogger logger, EndPoint? client);

    [LoggerMessage(
        EventId = 2071,
        Level = LogLevel.Warning,
        Message = "broke off a reply to {Client}, because its values were compacted and deleted meanwhile; make the "
            + "client read faster or in pages"
    )]
    internal static partial void ValueFreed(this ILogger logger, EndPoint? client);

    [LoggerMessage(
        EventId = 2072,
        Level = LogLevel.Warning,
        Message = "refused a request of {Client}, because there are too many {Entries}; run 'paxosctl top' to see who "
            + "sends the most"
    )]
    internal static partial void TableFull(this ILogger logger, EndPoint? client, string entries);

    [LoggerMessage(
        EventId = 2073,
        Level = LogLevel.Warning,
        Message = "refused a write of {Client}, because the store is full; run 'paxosctl doctor' for the next step"
    )]
    internal static partial void StoreFull(this ILogger logger, EndPoint? client);

    [LoggerMessage(
        EventId = 2216,
        Level = LogLevel.Warning,
        Message = "a client failed to sign in from={Address} user='{User}': {Reason}"
    )]
    internal static partial void SignInFailed(this ILogger logger, string address, string user, string reason);
}
