using System.Net;
using System.Net.Sockets;
using ARSoft.Tools.Net.Dns;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>Forwards questions about other domains to the configured DNS servers, in order.</summary>
/// <remarks>
/// A recursor keeps its turn after a silence. That may have been due to one slow domain, and the next recursor may be a
/// public one, which would deny that the company's own names exist.
/// </remarks>
internal sealed class DnsRecursors(ConsulOptions options, TimeProvider time, ILogger<DnsRecursors> logger)
{
    // Keeps the buffer within what a query is charged. A longer answer comes over TCP.
    private const int MaxUdpBytes = 4096;

    // Consul's default. Resolvers wait five seconds, so that they also get the answer of a third recursor.
    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(2);

    private readonly ConnectionTable _sockets = new(ConnectionLimit.MaxAuxiliarySockets);
    private readonly LogThrottle _logThrottle = new(time);

    internal bool IsEnabled => options.Recursors.Count > 0;

    /// <summary>Returns the first definite reply, or null if there is none or too many queries are in flight.</summary>
    internal async Task<byte[]?> ForwardAsync(DnsQuery query, CancellationToken stopping)
    {
        using var pending = new PendingQuery(_sockets, query.Client, stopping);
        foreach (var server in options.Recursors.TakeWhile(_ => !pending.Ended.IsCancellationRequested))
        {
            var reply = await AskAsync(server, query, pending.Ended);
            if (reply is not null && DnsWire.GetCode(reply) is ReturnCode.NoError or ReturnCode.NxDomain)
            {
                return reply;
            }
        }

        return null;
    }

    /// <summary>Returns the records for a name that the answer to a client's query needs, or none.</summary>
    internal async Task<List<DnsRecordBase>> ResolveAsync(
        DnsQuery cause,
        DnsQuestion question,
        CancellationToken stopping
    )
    {
        var reply = await ForwardAsync(cause.Derive(question, TransportProtocol.Udp), stopping);
        if (reply is not null && DnsWire.IsTruncated(reply))
        {
            reply = await ForwardAsync(cause.Derive(question, TransportProtocol.Tcp), stopping);
        }

        return reply is null ? [] : DnsMessage.Parse(reply).AnswerRecords;
    }

    private async Task<byte[]?> AskAsync(IPEndPoint server, DnsQuery query, CancellationToken ended)
    {
        using var timeout = new CancellationTokenSource(AttemptTimeout, time);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, ended);
        try
        {
            return await DnsExchange.AskAsync(server, query, MaxUdpBytes, options: [], deadline.Token);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            if (!ended.IsCancellationRequested && _logThrottle.ShouldLog($"{server}"))
            {
                logger.DnsRecursorFailed(server, e is SocketException ? e.Message : "no answer in time");
            }

            return null;
        }
    }
}
