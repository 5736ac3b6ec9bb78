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

    [LoggerMessage(LogLevel.Information, "registered the definition files: services={services} checks={checks}")]
    internal static partial void FilesRegistered(this ILogger logger, int services, int checks);

    [LoggerMessage(LogLevel.Error, "could not register the definition files: {reason}")]
    internal static partial void FilesNotRegistered(this ILogger logger, string reason);

    [LoggerMessage(LogLevel.Warning, "ignored {setting}: the agent reads only services and checks from files")]
    internal static partial void SettingIgnored(this ILogger logger, string setting);
}
