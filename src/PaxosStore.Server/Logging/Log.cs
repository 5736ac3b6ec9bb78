using System.Net;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Server.Logging;

/// <summary>The server's own log messages. Values follow the text as <c>key=value</c>.</summary>
internal static partial class Log
{
    [LoggerMessage(1, LogLevel.Information, "starting version={Version} name={Name} dotnet={Runtime} pid={Pid}")]
    internal static partial void Starting(this ILogger logger, string version, string name, string runtime, int pid);

    [LoggerMessage(
        2,
        LogLevel.Information,
        "ready to serve client requests name={Name} client={Client} http={Http} peer={Peer} data-dir={DataDir} "
            + "member={Member} cluster={Cluster} start-ms={StartMs} consul={Consul} zookeeper={ZooKeeper} "
            + "dashboard={Dashboard}"
    )]
    internal static partial void Ready(
        this ILogger logger,
        string name,
        string client,
        string http,
        string peer,
        string dataDir,
        string member,
        string cluster,
        long startMs,
        string consul,
        string zooKeeper,
        string dashboard
    );

    [LoggerMessage(3, LogLevel.Information, "try: {Command}")]
    internal static partial void Hint(this ILogger logger, string command);

    [LoggerMessage(4, LogLevel.Warning, "{Notice}")]
    internal static partial void Notice(this ILogger logger, string notice);

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "not ready yet: waiting for a majority of the members (in a new cluster, for all); check that they are "
            + "running and can reach each other members={Members} waited-s={WaitedSeconds}"
    )]
    internal static partial void Waiting(this ILogger logger, string members, long waitedSeconds);

    [LoggerMessage(69, LogLevel.Warning, "not ready yet: {Reason} waited-s={WaitedSeconds}")]
    internal static partial void WaitingEmpty(this ILogger logger, string reason, long waitedSeconds);

    [LoggerMessage(6, LogLevel.Error, "the member can't start: {Reason}")]
    internal static partial void CannotStart(this ILogger logger, string reason);

    [LoggerMessage(7, LogLevel.Error, "the member must stop: {Reason}")]
    internal static partial void MemberFailed(this ILogger logger, string reason);

    [LoggerMessage(8, LogLevel.Information, "stopping")]
    internal static partial void Stopping(this ILogger logger);

    [LoggerMessage(9, LogLevel.Information, "stopped stop-ms={StopMs}")]
    internal static partial void Stopped(this ILogger logger, long stopMs);

    [LoggerMessage(
        10,
        LogLevel.Warning,
        "stopped after the shutdown timeout with requests still open stop-ms={StopMs}"
    )]
    internal static partial void StoppedAfterTimeout(this ILogger logger, long stopMs);

    [LoggerMessage(11, LogLevel.Critical, "unexpected failure; please report it with the lines below")]
    internal static partial void Unexpected(this ILogger logger, Exception exception);

    [LoggerMessage(14, LogLevel.Warning, "failed to notify systemd: {Reason}")]
    internal static partial void SystemdNotifyFailed(this ILogger logger, string reason);

    [LoggerMessage(15, LogLevel.Information, "not ready yet: still reading the journal waited-s={WaitedSeconds}")]
    internal static partial void Reading(this ILogger logger, long waitedSeconds);

    [LoggerMessage(
        30,
        LogLevel.Information,
        "access for callers without credentials shut-out-of={Closed} let-into={Open} consul-root={ConsulRoot}"
    )]
    internal static partial void Access(this ILogger logger, string closed, string open, string consulRoot);

    [LoggerMessage(
        EventId = 40,
        Level = LogLevel.Error,
        Message = "the audit log is losing lines ({Reason}); the member keeps serving. Check the disk of --audit-log"
    )]
    internal static partial void AuditLineLost(this ILogger logger, string reason);
}
