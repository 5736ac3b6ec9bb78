using Microsoft.Extensions.Logging;

namespace PaxosStore.Node;

/// <summary>Log messages of the storage.</summary>
internal static partial class Log
{
    [LoggerMessage(41, LogLevel.Error, "a snapshot is damaged and will not be used: {What}")]
    public static partial void SnapshotDamaged(this ILogger log, string what);

    [LoggerMessage(80, LogLevel.Warning, "the flags differ from the data directory: {What}")]
    public static partial void FlagsDiffer(this ILogger log, string what);

    [LoggerMessage(
        81,
        LogLevel.Warning,
        "data that the member does not use is kept as {Path}; delete it once the cluster is healthy"
    )]
    public static partial void SetAside(this ILogger log, string path);

    [LoggerMessage(
        82,
        LogLevel.Warning,
        "the end of the journal could not be recorded; the next start treats this stop as a crash: {Reason}"
    )]
    public static partial void JournalEndNotRecorded(this ILogger log, string reason);

    [LoggerMessage(
        83,
        LogLevel.Warning,
        "member={Member:x} of another cluster={Other:x} contacted this cluster={Own:x} and is ignored: remove "
            + "this member's peer URL from that cluster, or, if this member belongs there, move its directory away"
    )]
    public static partial void OtherCluster(this ILogger log, ulong member, ulong other, ulong own);

    [LoggerMessage(
        88,
        LogLevel.Error,
        "the journal's database can't be used ({Reason}): this member does not vote until the database is back"
    )]
    public static partial void DatabaseDown(this ILogger log, string reason);

    [LoggerMessage(89, LogLevel.Information, "the journal's database is back")]
    public static partial void DatabaseUp(this ILogger log);
}
