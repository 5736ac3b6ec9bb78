using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>Checks the framing of requests and of chunks, on this store and on the real servers.</summary>
public sealed class WireTests
{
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
    public async Task The_etcd_API_sends_each_message_as_one_chunk()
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

    private static async Task CheckEtcdAsync(string endpoint)
    {
        var port = new Uri(endpoint).Port;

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
