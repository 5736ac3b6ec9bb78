using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.Consul.Agent;

internal static partial class AgentLog
{
    [LoggerMessage(LogLevel.Information, "using server {server}")]
    internal static partial void UsingServer(this ILogger logger, Uri server);

    [LoggerMessage(LogLevel.Warning, "server {server} does not answer: {reason}")]
    internal static partial void ServerDown(this ILogger logger, Uri server, string reason);

    [LoggerMessage(LogLevel.Information, "holding the lease of node {node}")]
    internal static partial void LeaseHeld(this ILogger logger, string node);

    [LoggerMessage(LogLevel.Warning, "could not sync with the servers, retrying: {reason}")]
    internal static partial void SyncFailed(this ILogger logger, string reason);

    [LoggerMessage(LogLevel.Information, "wrote {subject} to the catalog")]
    internal static partial void Repaired(this ILogger logger, string subject);

    [LoggerMessage(LogLevel.Error, "the servers refuse {subject}, retrying: {reason}")]
    internal static partial void RepairRefused(this ILogger logger, string subject, string reason);

    [LoggerMessage(LogLevel.Information, "removed node {node} from the catalog, stopping")]
    internal static partial void Left(this ILogger logger, string node);

    [LoggerMessage(LogLevel.Information, "read the definition files: services={services} checks={checks}")]
    internal static partial void FilesRead(this ILogger logger, int services, int checks);

    [LoggerMessage(LogLevel.Error, "could not apply the definition files: {reason}")]
    internal static partial void FilesNotRead(this ILogger logger, string reason);

    [LoggerMessage(LogLevel.Information, "these settings in --config-dir have no effect: {names}")]
    internal static partial void SettingsIgnored(this ILogger logger, string names);

    [LoggerMessage(LogLevel.Warning, "skipped {path}: the extension must be .hcl or .json, in lower case")]
    internal static partial void FileSkipped(this ILogger logger, string path);

    [LoggerMessage(
        LogLevel.Warning,
        "without --data-dir, the agent takes no registration while the servers are down, and programs must register "
            + "again after a reboot"
    )]
    internal static partial void NoDataDirectory(this ILogger logger);

    [LoggerMessage(LogLevel.Error, "could not write to the data directory, retrying: {reason}")]
    internal static partial void NotSaved(this ILogger logger, string reason);
}
