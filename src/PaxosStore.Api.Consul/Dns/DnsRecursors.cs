using ARSoft.Tools.Net.Dns;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>Forwards questions about other domains to the configured DNS servers, in order.</summary>
internal sealed class DnsRecursors(ConsulOptions options)
{
    private const int TimeoutMs = 2000;
    private const int MaxConcurrentQueries = 256;

    private int _activeQueries;

    internal bool IsEnabled => options.Recursors.Count > 0;

    /// <summary>
    /// Returns the first definite answer, or null if there is none or too many queries are in flight.
    /// </summary>
    internal async Task<DnsMessage?> ResolveAsync(DnsQuestion question)
    {
        try
        {
            return Interlocked.Increment(ref _activeQueries) <= MaxConcurrentQueries
                ? await AskEachAsync(question)
                : null;
        }
        finally
        {
            Interlocked.Decrement(ref _activeQueries);
        }
    }

    private async Task<DnsMessage?> AskEachAsync(DnsQuestion question)
    {
        foreach (var server in options.Recursors)
        {
            IClientTransport[] transports = [new UdpClientTransport(server.Port), new TcpClientTransport(server.Port)];
            using var client = new DnsClient([server.Address], transports, true, TimeoutMs);
            var response = await client.ResolveAsync(question.Name, question.RecordType, question.RecordClass);
            if (response?.ReturnCode is ReturnCode.NoError or ReturnCode.NxDomain)
            {
                return response;
            }
        }

        return null;
    }
}
