using System.Net;
using ARSoft.Tools.Net.Dns;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>Answers the queries that a <see cref="DnsListener"/> receives.</summary>
internal interface IDnsResponder
{
    Task<DnsMessage> RespondAsync(DnsMessage query, TransportProtocol protocol, IPAddress client);
}
