using System.Text;
using PaxosStore.Api.Tests.Consul.Agent;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>Sends one table of raw requests to a member, to an agent and to the real servers.</summary>
public sealed class RawRequestTests : AgentTestBase
{
    private const string Http11 = " HTTP/1.1\r\nHost: store:8500\r\n";
    private const string Get = "GET {read}" + Http11;
    private const string Write = "{write}" + Http11;
    private const string Body = "Content-Length: 2\r\n\r\n{}";
    private const string WebSocket =
        "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        + "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";

    // Each character is one byte, so "Ã©" is the UTF-8 of "é". A request without a body gets its empty line later.
    private static readonly (string Name, string Text)[] Requests =
    [
        ("HTTP/1.0 without a length, as from nginx", "{write} HTTP/1.0\r\n"),
        ("HTTP/1.0 with a body", "{write} HTTP/1.0\r\n" + Body),
        ("HTTP/1.1 without a length", Write),
        ("bare line feeds", "{write} HTTP/1.0\nHost: store\n"),
        ("chunks", Write + "Transfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n0\r\n\r\n"),
        ("Expect", Write + "Expect: 100-continue\r\n" + Body),
        ("an invalid content type", Write + "Content-Type: ;;\r\n" + Body),
        ("a GET with a body", Get + Body),
        ("an offer of HTTP/2, as from Java", Write + "Connection: Upgrade\r\nUpgrade: h2c\r\n" + Body),
        ("UTF-8 in the query, as from curl", "GET {read}?a=Ã©" + Http11),
        ("punctuation in the query", "GET {read}?a={\"b\"|^`}[]\\#" + Http11),
        ("an absolute target", "GET http://store:8500{read}?a=http://b/" + Http11),
        ("an absolute target for another host", "GET https://other{read}" + Http11),
        ("the target *", "OPTIONS *" + Http11),
        ("an empty host", "GET {read} HTTP/1.1\r\nHost:\r\n"),
        ("a host with a zone", "GET {read} HTTP/1.1\r\nHost: [fe80::1%25eth0]:8500\r\n"),
        ("UTF-8 in a header", Get + "User-Agent: cafÃ©/1\r\n"),
        ("Latin-1 in a header, as from Python", Get + "User-Agent: café/1\r\n"),
        ("a long header", Get + $"Cookie: {new string('x', 40_000)}\r\n"),
        ("WinHTTP", Get + "User-Agent: Mozilla/4.0 (compatible; Win32; WinHttp.WinHttpRequest.5)\r\n"),
        ("PowerShell", Get + "User-Agent: Mozilla/5.0 (Windows NT 10.0; en-US) PowerShell/7.5.0\r\n"),
        ("a monitor", Get + "User-Agent: Mozilla/5.0 (compatible; Monitor/2.0)\r\n"),
        ("a WebSocket library", Get + WebSocket + "Origin: http://store:8500\r\n"),
    ];

    private static readonly (string Name, string Text)[] KeyRequests =
    [
        ("UTF-8 in a key", "PUT /v1/kv/clÃ© HTTP/1.0\r\n" + Body),
        ("the escaped key", "GET /v1/kv/cl%C3%A9" + Http11),
        ("the key in an absolute target", "GET http://store:8500/v1/kv/cl%C3%A9?raw" + Http11),
        ("a long key", $"PUT /v1/kv/{new string('k', 9_000)}" + Http11),
        ("a long filter", $"GET /v1/catalog/nodes?filter=Node+!%3D+{new string('n', 11_000)}" + Http11),
    ];

    [Theory]
    [InlineData("GET /version HTTP/1.0\r\n\r\n")]
    [InlineData("POST /v3/kv/put" + Http11 + "Content-Length: 14\r\n\r\n{\"key\":\"aw==\"}")]
    [InlineData("POST /v3/kv/put" + Http11 + "Transfer-Encoding: chunked\r\n\r\ne\r\n{\"key\":\"aw==\"}\r\n0\r\n\r\n")]
    public async Task A_client_that_closes_its_sending_side_gets_its_answer(string request)
    {
        await using var api = await ApiHost.StartAsync();

        // The first request compiles the code, which can take longer than the member waits after the close.
        foreach (var closes in new[] { false, true })
        {
            using var client = new RawHttp(api.Port);
            await client.SendAsync(request);
            if (closes)
            {
                client.EndSending();
            }

            Assert.Equal("200", (await client.ReadHeadAsync()).Status);
        }
    }

    [Fact]
    public async Task A_member_serves_them_on_the_etcd_API()
    {
        await using var api = await ApiHost.StartAsync();

        await AskEtcdAsync(api.Port);
    }

    [Fact]
    public async Task A_member_and_an_agent_serve_them_alike_on_the_Consul_API()
    {
        await StartAgentAsync();

        Assert.Equal(await AskConsulAsync(Host.Address.Port), await AskConsulAsync(Options.HttpEndPoints[0].Port));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Etcd_serves_them()
    {
        await using var etcd = await RealEtcd.StartAsync(overJson: true);

        await AskEtcdAsync(new Uri(etcd.Endpoint).Port);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Consul_serves_them_with_the_same_header_names()
    {
        RealConsul.Require();
        await using var real = await RealConsul.StartAsync();

        Assert.Equal(await AskConsulAsync(real.Address.Port), await AskConsulAsync(Host.Address.Port));
    }

    [Theory]
    [InlineData("User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0\r\n")]
    [InlineData("User-Agent: Mozilla/5.0 (Macintosh) AppleWebKit/605.1.15 (KHTML, like Gecko) Safari/605.1.15\r\n")]
    [InlineData("User-Agent: Mozilla/5.0 (compatible; MSIE 10.0; Windows NT 6.2; Trident/6.0)\r\n")]
    [InlineData("User-Agent: disguised\r\nOrigin: http://store:8500\r\n")]
    [InlineData(WebSocket + "Origin: http://store:8500\r\nAccept-Language: en\r\n")]
    public async Task Only_a_browser_may_not_use_that_host_name(string headers)
    {
        await StartAgentAsync();
        foreach (var port in (int[])[Host.Address.Port, Options.HttpEndPoints[0].Port])
        {
            using var http = new RawHttp(port);
            await http.SendAsync($"GET /v1/catalog/nodes{Http11}{headers}\r\n");
            Assert.Equal("421", (await http.ReadHeadAsync()).Status);
        }
    }

    private static Task<List<string>> AskEtcdAsync(int port) =>
        AskAsync(port, Requests, "/version", "POST /v3/maintenance/status");

    private static Task<List<string>> AskConsulAsync(int port) =>
        AskAsync(port, [.. Requests, .. KeyRequests], "/v1/catalog/nodes", "PUT /v1/session/create");

    /// <summary>Requires status 200 for each request, and returns the names of Consul's reply headers.</summary>
    private static async Task<List<string>> AskAsync(
        int port,
        (string Name, string Text)[] requests,
        string read,
        string write
    )
    {
        List<string> refusals = [];
        List<string> replies = [];
        foreach (var (name, template) in requests)
        {
            var text = template
                .Replace("{read}", read, StringComparison.Ordinal)
                .Replace("{write}", write, StringComparison.Ordinal);
            using var http = new RawHttp(port);
            await http.SendAsync(
                text.Contains("\r\n\r\n", StringComparison.Ordinal) ? text : text + "\r\n",
                Encoding.Latin1
            );
            var (status, headers) = await http.ReadHeadAsync();
            if (status == "100")
            {
                (status, headers) = await http.ReadHeadAsync();
            }

            if (status != "200")
            {
                refusals.Add($"{name}: {status}");
            }

            var names = headers
                .Select(header => header.Split(':')[0])
                .Where(header => header.StartsWith("X-Consul-", StringComparison.Ordinal));
            replies.Add($"{name}: {string.Join(' ', names.Order(StringComparer.Ordinal))}");
        }

        Assert.True(refusals.Count == 0, string.Join('\n', refusals));
        return replies;
    }
}
