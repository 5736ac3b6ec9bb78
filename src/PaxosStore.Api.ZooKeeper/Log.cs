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

    [LoggerMessage(
        EventId = 2203,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} sent a request of {Bytes} bytes, but the limit is {MaxBytes}; raise "
            + "--max-request-bytes"
    )]
    internal static partial void RequestTooLarge(this ILogger logger, EndPoint? address, int bytes, int maxBytes);

    [LoggerMessage(
        EventId = 2204,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} was refused: its address has {MaxConnections} connections; raise "
            + "--zookeeper-max-client-connections"
    )]
    internal static partial void TooManyClientConnections(this ILogger logger, EndPoint? address, int maxConnections);

    [LoggerMessage(
        EventId = 2205,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} uses SASL, which is not configured; set --zookeeper-jaas-file"
    )]
    internal static partial void SaslNotConfigured(this ILogger logger, EndPoint? address);

    [LoggerMessage(
        EventId = 2206,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} uses an unsupported SASL mechanism, such as Kerberos; use DIGEST-MD5 "
            + "with a user of --zookeeper-jaas-file"
    )]
    internal static partial void SaslMechanismUnsupported(this ILogger logger, EndPoint? address);

    [LoggerMessage(
        EventId = 2207,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} failed SASL authentication; check its user and password against "
            + "--zookeeper-jaas-file"
    )]
    internal static partial void SaslFailed(this ILogger logger, EndPoint? address);

    [LoggerMessage(
        EventId = 2208,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} did not authenticate with SASL; configure SASL in the client, or "
            + "remove --zookeeper-require-sasl"
    )]
    internal static partial void SaslMissing(this ILogger logger, EndPoint? address);

    [LoggerMessage(
        EventId = 2209,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} cannot write, because the store is full; delete data or raise "
            + "--quota-backend-bytes"
    )]
    internal static partial void WriteRefusedForSpace(this ILogger logger, EndPoint? address);

    [LoggerMessage(
        EventId = 2210,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} exceeded a hard quota; raise it with zkCli.sh setquota, or remove "
            + "--zookeeper-enforce-quota"
    )]
    internal static partial void ZnodeQuotaExceeded(this ILogger logger, EndPoint? address);

    [LoggerMessage(
        EventId = 2215,
        Level = LogLevel.Warning,
        Message = "ZooKeeper client {Address} cannot write, because its znodes have reached their quota; see "
            + "'paxosctl quota list'"
    )]
    internal static partial void PrefixQuotaExceeded(this ILogger logger, EndPoint? address);
}
