using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using PaxosStore.Api.Common;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>Checks raw requests and raw chunks, on this store and on the real servers.</summary>
public sealed class WireTests
{
    private const string Http11 = " HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";

    // nginx uses HTTP/1.0 by default, and passes on a request without a length. curl does not escape UTF-8.
    private static readonly string[] ConsulRequests =
    [
        "PUT /v1/session/create HTTP/1.0\r\n\r\n",
        "PUT /v1/kv/clé HTTP/1.0\r\nContent-Length: 1\r\n\r\nx",
        "GET /v1/kv/cl%C3%A9" + Http11,
        "GET /v1/health/service/x?tag=é" + Http11,
        $"PUT /v1/kv/{new string('k', 9_000)}" + Http11,
        $"GET /v1/catalog/nodes?filter=Node+!%3D+{new string('n', 11_000)}" + Http11,
    ];

    private static readonly string[] EtcdRequests =
    [
        "POST /v3/cluster/member/list HTTP/1.0\r\n\r\n",
        "POST /v3/maintenance/status HTTP/1.0\nHost: 127.0.0.1\n\n",
        "GET /version?é" + Http11,
    ];

    [Theory]
    [InlineData("PUT /é HTTP/1.0\r\n\r\n", "PUT /%C3%A9 HTTP/1.0\r\nContent-Length: 0\r\n\r\n")]
    [InlineData("PUT / HTTP/1.0\r\ncontent-length: 4\r\n\r\né\r\n", null)]
    [InlineData("PUT / HTTP/1.1\r\nA: é\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n\né\r\n0\r\nB: é\r\n\r\n", null)]
    public void A_repair_finds_each_request_wherever_the_input_is_split(string request, string? repaired)
    {
        var next = $"GET /{new string('x', 100)}é HTTP/1.1\r\n\r\n";
        var expected = (repaired ?? request) + next.Replace("é", "%C3%A9", StringComparison.Ordinal);
        for (var size = 1; size < 200; size++)
        {
            Assert.Equal(expected + expected, Repair(request + next + request + next, size));
        }
    }

    [Theory]
    [InlineData("GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n")]
    [InlineData("PUT / HTTP/1.1\r\nContent-Length: 0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n")]
    [InlineData("PUT / HTTP/1.1\r\nContent-Length: -1\r\n\r\n")]
    [InlineData("PUT / HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n")]
    [InlineData("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")]
    public void A_repair_changes_nothing_after_a_framing_that_it_does_not_know(string start)
    {
        var input = start + "PUT /é HTTP/1.0\r\n\r\n";

        Assert.Equal(input, Repair(input, size: 7));
    }

    [Fact]
    public async Task The_etcd_API_takes_raw_requests_and_sends_each_message_as_one_chunk()
    {
        await using var api = await ApiHost.StartAsync();

        await CheckEtcdAsync(api.Endpoint);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Etcd_does_the_same()
    {
        await using var etcd = await RealEtcd.StartAsync(overJson: true);

        await CheckEtcdAsync(etcd.Endpoint);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Raw_requests_get_the_status_and_the_header_names_of_Consul()
    {
        RealConsul.Require();
        await using var real = await RealConsul.StartAsync();
        await using var host = await ConsulHost.StartAsync();

        foreach (var request in ConsulRequests)
        {
            var theirs = await DescribeAsync(real.Address.Port, request);
            Assert.StartsWith("200", theirs, StringComparison.Ordinal);
            Assert.Equal(theirs, await DescribeAsync(host.Address.Port, request));
        }
    }

    private static string Repair(string input, int size)
    {
        var repair = new RequestRepair();
        var output = new ArrayBufferWriter<byte>();
        foreach (var piece in Encoding.UTF8.GetBytes(input).Chunk(size))
        {
            repair.Copy(piece, output);
        }

        return Encoding.UTF8.GetString(output.WrittenSpan);
    }

    private static async Task<string> DescribeAsync(int port, string request)
    {
        using var http = new RawHttp(port);
        await http.SendAsync(request);
        var (status, headers) = await http.ReadHeadAsync();
        var names = headers
            .Select(header => header.Split(':')[0])
            .Where(name => name.StartsWith("X-Consul-", StringComparison.Ordinal));
        return string.Join(' ', names.Order(StringComparer.Ordinal).Prepend(status));
    }

    private static async Task CheckEtcdAsync(string endpoint)
    {
        var port = new Uri(endpoint).Port;
        foreach (var request in EtcdRequests)
        {
            Assert.Equal("200", await DescribeAsync(port, request));
        }

        // A watch from a past revision has two messages at once, and the later ones exceed every buffer.
        using var client = new EtcdClient(endpoint);
        await client.PutAsync("k", "first");
        using var http = new RawHttp(port);
        await PostAsync(http, "watch", """{"create_request":{"key":"aw==","start_revision":1}}""");
        Assert.True((bool)(await ReadMessageAsync(http))["created"]!);
        Assert.Equal("first", ValueOf(await ReadMessageAsync(http)));
        foreach (var value in (string[])[new('x', 3_000), new('y', 300_000)])
        {
            await client.PutAsync("k", value);
            Assert.Equal(value, ValueOf(await ReadMessageAsync(http)));
        }

        // A stream that ends leaves the connection usable.
        using var ending = new RawHttp(port);
        for (var call = 0; call < 2; call++)
        {
            await PostAsync(ending, "lease/keepalive", """{"ID":1}""");
            Assert.Equal("1", (string)(await ReadMessageAsync(ending))["ID"]!);
            Assert.Equal("", await ending.ReadChunkAsync());
        }

        static string ValueOf(JsonNode message) =>
            Encoding.UTF8.GetString(Convert.FromBase64String((string)message["events"]![0]!["kv"]!["value"]!));
    }

    private static async Task PostAsync(RawHttp http, string path, string body)
    {
        await http.SendAsync(
            $"POST /v3/{path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {body.Length}\r\n\r\n{body}"
        );
        Assert.Equal("200", (await http.ReadHeadAsync()).Status);
    }

    /// <summary>etcd sends the line feed after a large message in a chunk of its own.</summary>
    private static async Task<JsonNode> ReadMessageAsync(RawHttp http) =>
        await http.ReadChunkAsync() is var chunk && chunk == "\n"
            ? await ReadMessageAsync(http)
            : JsonNode.Parse(chunk)!["result"]!;
}
