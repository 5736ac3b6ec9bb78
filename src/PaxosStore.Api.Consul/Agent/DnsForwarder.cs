using System.Net;
using System.Net.Sockets;
using System.Text;
using ARSoft.Tools.Net.Dns;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Dns;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Forwards a DNS query to the selected server, and to the others if that one fails.</summary>
internal sealed class DnsForwarder(AgentOptions options, ServerSelector servers) : IDnsResponder
{
    // Longer than the two seconds after which a server gives up on its first upstream resolver and tries the next.
    private const int TimeoutMs = 2500;
    private const int MaxConcurrentQueries = 512;

    // The buffer of a client without EDNS.
    private const ushort ClassicUdpBytes = 512;

    private int _activeQueries;

    public async Task<DnsMessage> RespondAsync(DnsMessage query, TransportProtocol protocol, IPAddress client)
    {
        var failure = query.CreateResponseInstance();
        failure.ReturnCode = ReturnCode.ServerFailure;
        try
        {
            if (Interlocked.Increment(ref _activeQueries) > MaxConcurrentQueries)
            {
                return failure;
            }

            var forwarded = options.DefaultToken.Length > 0 ? WithToken(query) : query;
            foreach (var server in options.Servers.Prepend(servers.Current.Url).Distinct())
            {
                if (
                    await AskAsync(server, forwarded, protocol) is { ReturnCode: not ReturnCode.ServerFailure } response
                )
                {
                    // Restore the client's transaction ID. The DNS library replaces an ID of 0 when it sends a query,
                    // and the client would discard a response with another ID.
                    response.TransactionID = failure.TransactionID;
                    response.IsEDnsEnabled &= query.IsEDnsEnabled;
                    return response;
                }
            }

            return failure;
        }
        finally
        {
            Interlocked.Decrement(ref _activeQueries);
        }
    }

    private DnsMessage WithToken(DnsMessage query) =>
        new()
        {
            OperationCode = query.OperationCode,
            IsRecursionDesired = query.IsRecursionDesired,
            Questions = [.. query.Questions],
            EDnsOptions = new OptRecord(
                query.EDnsOptions?.UdpPayloadSize ?? ClassicUdpBytes,
                new UnknownOption(
                    AgentProtocol.DnsTokenOption,
                    Encoding.ASCII.GetBytes(AclToken.DigestOf(options.DefaultToken))
                )
            ),
        };

    private async Task<DnsMessage?> AskAsync(Uri server, DnsMessage query, TransportProtocol protocol)
    {
        try
        {
            var addresses = await Dialer.ResolveAsync(server.DnsSafeHost, CancellationToken.None);
            return await Dialer.RaceAsync(addresses, SendAsync, TimeProvider.System, CancellationToken.None);
        }
        catch (SocketException)
        {
            // The next server gets the query.
            return null;
        }

        async Task<DnsMessage> SendAsync(IPAddress address, CancellationToken cancellation)
        {
            // The server sizes its answer by the transport, so the agent uses the client's.
            IClientTransport transport =
                protocol == TransportProtocol.Udp
                    ? new UdpClientTransport(options.ServerDnsPort)
                    : new TcpClientTransport(options.ServerDnsPort);
            using var client = new DnsClient([address], [transport], true, TimeoutMs);
            return await client.SendMessageAsync(query, cancellation)
                ?? throw new SocketException((int)SocketError.TimedOut);
        }
    }
}
