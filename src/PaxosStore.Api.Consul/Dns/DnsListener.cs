using System.Net;
using ARSoft.Tools.Net.Dns;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>Receives DNS queries on one address, over UDP and TCP.</summary>
internal sealed class DnsListener(
    IPEndPoint address,
    IDnsResponder responder,
    TimeProvider time,
    ILogger<DnsListener> logger,
    ClientAccounts? accounts = null
) : IHostedService, IDisposable
{
    private const int RequestTimeoutMs = 10_000;

    private readonly UdpServerTransport _udp = new(address, RequestTimeoutMs);
    private readonly DnsTcpTransport _tcp = new(address, RequestTimeoutMs, accounts);
    private readonly LogThrottle _logThrottle = new(time);
    private DnsServer? _server;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _server = new DnsServer(_udp, _tcp);
        _server.QueryReceived += OnQueryAsync;
        _server.ExceptionThrown += OnMalformedMessageAsync;
        _server.Start();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken)
    {
        Stop();
        return Task.CompletedTask;
    }

    public void Dispose()
    {
        // The host skips StopAsync when its startup fails, and the accept loops must end before their sockets close.
        Stop();
        _udp.Dispose();
        _tcp.Dispose();
    }

    private void Stop()
    {
        try
        {
            Interlocked.Exchange(ref _server, null)?.Stop();
        }
        catch (AggregateException e) when (e.InnerExceptions.All(inner => inner is TaskCanceledException))
        {
            // The library cancelled accept loops that had not started yet.
        }
    }

    // The library answers SERVFAIL if no response is set.
    private async Task OnQueryAsync(object? sender, QueryReceivedEventArgs received)
    {
        if (received.Query is not DnsMessage { Questions: [_] } query)
        {
            return;
        }

        try
        {
            received.Response = await responder.RespondAsync(
                query,
                received.TransportProtocol,
                ((IPEndPoint)DualStack.Unmap(received.RemoteEndpoint)!).Address
            );
        }
        catch (Exception e)
        {
            if (_logThrottle.ShouldLog(e.GetType().Name))
            {
                logger.DnsQueryFailed(e);
            }
        }
    }

    private Task OnMalformedMessageAsync(object? sender, ExceptionEventArgs error)
    {
        if (_logThrottle.ShouldLog("malformed"))
        {
            logger.DnsMessageDropped(error.Exception.GetBaseException().Message);
        }

        return Task.CompletedTask;
    }
}
