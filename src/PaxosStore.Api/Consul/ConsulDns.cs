using System.Net;
using ARSoft.Tools.Net;
using ARSoft.Tools.Net.Dns;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Serves Consul's DNS interface over UDP and TCP, from this member's own state: it answers without a quorum too.
/// </summary>
internal sealed class ConsulDns(IKvStore store, IPEndPoint address, ILogger<ConsulDns> logger)
    : IHostedService,
        IDisposable
{
    private const int RequestTimeoutMs = 10_000;

    /// <summary>As many answers as every old client takes in a message over UDP.</summary>
    private const int FewAnswers = 3;

    private static readonly DomainName Arpa = DomainName.Parse("arpa");

    private readonly UdpServerTransport _udp = new(address, RequestTimeoutMs);
    private readonly DnsTcpTransport _tcp = new(address, RequestTimeoutMs);
    private DnsServer? _server;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _server = new DnsServer(_udp, _tcp);
        _server.QueryReceived += (_, query) =>
        {
            query.Response = query.Query is DnsMessage { Questions: [var question] } message
                ? Answer(message, question, query.TransportProtocol == TransportProtocol.Udp)
                : null;
            return Task.CompletedTask;
        };
        _server.ExceptionThrown += (_, error) =>
        {
            logger.DnsQueryFailed(error.Exception);
            return Task.CompletedTask;
        };
        _server.Start();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken)
    {
        _server?.Stop();
        return Task.CompletedTask;
    }

    public void Dispose()
    {
        _udp.Dispose();
        _tcp.Dispose();
    }

    private DnsMessage Answer(DnsMessage query, DnsQuestion question, bool isUdp)
    {
        var answer = query.CreateResponseInstance();
        if (!store.HasState)
        {
            // Resolvers try another server after this code, and do not cache it as a missing name.
            answer.ReturnCode = ReturnCode.ServerFailure;
            return answer;
        }

        answer.IsAuthoritiveAnswer = true;
        var answers = new DnsAnswers(new ConsulCatalog(CallerView.Anonymous(store.View), store.Status.Members));
        if (question.Name.IsEqualOrSubDomainOf(Arpa))
        {
            if (answers.Reverse(question) is { } pointer)
            {
                answer.AnswerRecords.Add(pointer);
            }
            else
            {
                answer.ReturnCode = ReturnCode.ServerFailure;
            }

            return answer;
        }

        if (!question.Name.IsEqualOrSubDomainOf(DnsAnswers.Zone))
        {
            answer.ReturnCode = ReturnCode.Refused;
            answer.IsAuthoritiveAnswer = false;
            return answer;
        }

        var found = answers.Answer(question);
        if (found.Records is not { Count: > 0 } records)
        {
            if (!found.Exists)
            {
                answer.ReturnCode = ReturnCode.NxDomain;
            }

            answer.AuthorityRecords.Add(DnsAnswers.Soa());
            return answer;
        }

        var most = isUdp && !query.IsEDnsEnabled ? FewAnswers : int.MaxValue;
        answer.AnswerRecords.AddRange(records.Take(most));
        answer.AdditionalRecords.AddRange(found.Additional.Take(most));
        return answer;
    }
}
