using System.Net;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul;

internal static partial class Log
{
    [LoggerMessage(LogLevel.Error, "the Consul API could not answer {method} {path}")]
    internal static partial void ConsulRequestFailed(this ILogger logger, Exception reason, string method, string path);

    [LoggerMessage(LogLevel.Warning, "a snapshot for a Consul client has failed: {reason}")]
    internal static partial void SnapshotFailed(this ILogger logger, string reason);

    [LoggerMessage(LogLevel.Warning, "the result of check {check} on node {node} could not be written: {code}")]
    internal static partial void CheckNotWritten(this ILogger logger, string check, string node, KvErrorCode code);

    [LoggerMessage(
        LogLevel.Warning,
        "skipped a probe of check {check} on node {node}, because clients and probes use all their memory; remove "
            + "checks, shorten their timeouts, or raise the memory limit"
    )]
    internal static partial void ProbeSkippedForMemory(this ILogger logger, string check, string node);

    [LoggerMessage(LogLevel.Error, "check {check} on node {node} could not be run")]
    internal static partial void CheckFailed(this ILogger logger, Exception reason, string check, string node);

    [LoggerMessage(
        LogLevel.Warning,
        "this server could not renew its share of the health checks, which may move to others: {code}"
    )]
    internal static partial void RunnerNotRenewed(this ILogger logger, KvErrorCode code);

    [LoggerMessage(
        LogLevel.Warning,
        "could not renew the lease of node {node}, whose services and sessions fail after 12 seconds without it: {code}"
    )]
    internal static partial void NodeLeaseNotRenewed(this ILogger logger, string node, KvErrorCode code);

    [LoggerMessage(LogLevel.Error, "a DNS query could not be answered")]
    internal static partial void DnsQueryFailed(this ILogger logger, Exception reason);

    [LoggerMessage(
        LogLevel.Warning,
        "a DNS query from {client} failed, because its token is unknown or has expired: check the agent's "
            + "--default-token-file, --consul-default-token-file, and the token of a prepared query"
    )]
    internal static partial void DnsTokenUnknown(this ILogger logger, IPAddress client);

    [LoggerMessage(LogLevel.Warning, "refused a malformed DNS query from {client}: {reason}")]
    internal static partial void DnsQueryMalformed(this ILogger logger, IPAddress client, string reason);

    [LoggerMessage(LogLevel.Warning, "the DNS recursor {recursor} failed ({reason}): check it, and --consul-recursors")]
    internal static partial void DnsRecursorFailed(this ILogger logger, IPEndPoint recursor, string reason);

    [LoggerMessage(
        LogLevel.Warning,
        "no DNS answer from {server} ({reason}): check --server-dns-port, and the members' --consul-dns-port and "
            + "--consul-recursors"
    )]
    internal static partial void DnsServerFailed(this ILogger logger, string server, string reason);
}
