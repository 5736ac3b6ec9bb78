using System.Net;
using System.Net.Sockets;
using System.Text;
using Etcdserverpb;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests.Common;

/// <summary>Pipelined HTTP/1.1 requests take turns, so that they can't keep the threads from a lease renewal.</summary>
public sealed class PipelinedRequestTests
{
    private const int Requests = 100;

    [Fact]
    public async Task A_renewal_passes_pipelined_requests_that_wait_for_their_turn()
    {
        var served = 0;
        await using var api = await ApiHost.StartAsync(before: http =>
            Interlocked.Add(ref served, http.Request.Path == "/version" ? 1 : 0)
        );
        await api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 600 });
        var turn = api.Services.GetRequiredService<ClientAccounts>().AnonymousTurn;
        using var pipelining = new TcpClient();
        await pipelining.ConnectAsync(IPAddress.Loopback, api.Port);
        var requests = Enumerable.Repeat("GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", Requests);

        // Another connection has the turn.
        await turn.WaitAsync();
        await pipelining.GetStream().WriteAsync(Encoding.ASCII.GetBytes(string.Concat(requests)));
        await Poll.UntilAsync("the first requests are served", () => Volatile.Read(ref served) > 0);
        using var http = new HttpClient();
        using var lease = new StringContent("""{"ID": 1}""");
        using var renewal = await http.PostAsync(new Uri($"{api.Endpoint}/v3/lease/keepalive"), lease);
        var servedBefore = Volatile.Read(ref served);
        turn.Release();

        Assert.Contains("\"TTL\":\"600\"", await renewal.Content.ReadAsStringAsync(), StringComparison.Ordinal);
        Assert.InRange(servedBefore, 1, 8);
        await Poll.UntilAsync("all requests are served", () => Volatile.Read(ref served) == Requests);
    }
}
