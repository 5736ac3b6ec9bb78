using System.Net;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>Log messages of the ZooKeeper API.</summary>
internal static partial class Log
{
    [LoggerMessage(
        EventId = 2201,
        Level = LogLevel.Debug,
        Message = "closed the connection of ZooKeeper client {Address}: {Reason}"
    )]
    internal static partial void ConnectionEnded(this ILogger logger, EndPoint? address, string reason);

    [LoggerMessage(
        EventId = 2202,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} has seen zxid 0x{Zxid:x}, which this cluster has not reached, and must "
            + "open a new session; unless the client has just moved here, check that all its addresses belong to "
            + "one cluster"
    )]
    internal static partial void ClientFromOtherCluster(this ILogger logger, EndPoint? address, long zxid);
}
