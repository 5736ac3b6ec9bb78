using System.Net.WebSockets;
using System.Text;
using Etcdserverpb;
using Google.Protobuf.Reflection;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd.Http;

/// <summary>Tests JSON gateway behavior that the differential tests do not cover.</summary>
public sealed class JsonGatewayTests : IAsyncLifetime
{
    private ApiHost _api = null!;
    private JsonApi _json = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync(common: options => options.LeaderLossGrace = TimeSpan.FromMilliseconds(100));
        _json = new JsonApi(_api.Endpoint);
    }

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public void The_routes_match_the_grpc_methods()
    {
        // RangeStream has no path in etcd either.
        var methods = (
            (FileDescriptor[])
                [
                    RpcReflection.Descriptor,
                    V3Lockpb.LockReflection.Descriptor,
                    V3Electionpb.ElectionReflection.Descriptor,
                ]
        )
            .SelectMany(file => file.Services)
            .SelectMany(service => service.Methods)
            .Select(method => $"{method.Service.FullName}/{method.Name}")
            .Where(name => name != "etcdserverpb.KV/RangeStream");

        Assert.Equal(
            methods.Order(StringComparer.Ordinal),
            GatewayRoutes.All.Values.Distinct().Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Grpc_and_json_share_port_and_data()
    {
        await _api.Client.PutAsync("k", "from grpc");
        var answer = await _json.PostAsync("/v3/kv/range", """{"key":"aw=="}""");

        Assert.Equal(
            """{"header":{"cluster_id":"193","member_id":"34","revision":"2","raft_term":"7"},"kvs":[{"key":"aw==","create_revision":"2","mod_revision":"2","version":"1","value":"ZnJvbSBncnBj"}],"count":"1"}""",
            answer.Body
        );
    }

    [Fact]
    public async Task A_watch_continues_after_the_request_body_ends()
    {
        var watching = _json.PostAsync("/v3/watch", """{"create_request":{"key":"aw=="}}""", lines: 2);
        while (!watching.IsCompleted)
        {
            await _api.Client.PutAsync("k");
            await Task.WhenAny(watching, Task.Delay(20));
        }

        Assert.Contains("\"events\":[{\"kv\":{\"key\":\"aw==\"", (await watching).Body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failed_stream_ends_with_an_error_message()
    {
        _api.Store.Outage = Outage.Partitioned;
        var refused = await _json.PostAsync(
            "/v3/watch",
            """{"create_request":{"key":"aw=="}}""",
            headers: ("Grpc-Metadata-hasleader", "true")
        );
        Assert.Equal(503, refused.Status);
        Assert.Equal(
            """{"error":{"grpc_code":14,"http_code":503,"message":"etcdserver: no leader","http_status":"Service Unavailable"}}"""
                + "\n",
            refused.Body
        );

        _api.Store.Outage = Outage.None;
        using var http = new HttpClient();
        using var watch = new HttpRequestMessage(HttpMethod.Post, $"http://127.0.0.1:{_api.Port}/v3/watch")
        {
            Content = new StringContent("""{"create_request":{"key":"aw=="}}"""),
            Headers = { { "Grpc-Metadata-hasleader", "true" } },
        };
        using var lost = await http.SendAsync(watch, HttpCompletionOption.ResponseHeadersRead);
        _api.Store.LeaderId = 0;
        Assert.Equal(200, (int)lost.StatusCode);
        Assert.EndsWith(
            "\"created\":true}}\n"
                + """{"error":{"grpc_code":14,"http_code":503,"message":"etcdserver: no leader","http_status":"Service Unavailable"}}"""
                + "\n",
            await lost.Content.ReadAsStringAsync(),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(
        KvErrorCode.Timeout,
        503,
        """{"error":"etcdserver: request timed out","message":"etcdserver: request timed out","code":14}"""
    )]
    [InlineData(
        KvErrorCode.NoSpace,
        429,
        """{"error":"etcdserver: mvcc: database space exceeded","message":"etcdserver: mvcc: database space exceeded","code":8}"""
    )]
    [InlineData(
        KvErrorCode.UnhealthyCluster,
        500,
        """{"error":"etcdserver: re-configuration failed due to not enough started members","message":"etcdserver: re-configuration failed due to not enough started members","code":2}"""
    )]
    public async Task Error_codes_map_to_http_status_codes(KvErrorCode code, int status, string body)
    {
        _api.Store.Fault = new KvException(code);

        var answer = await _json.PostAsync("/v3/kv/put", """{"key":"aw=="}""");
        Assert.Equal((status, body), (answer.Status, answer.Body));
    }

    [Fact]
    public async Task Learner_restrictions_also_apply_to_the_gateway()
    {
        _api.Store.IsNonVoting = true;
        Assert.Equal(503, (await _json.PostAsync("/v3/kv/put", """{"key":"aw=="}""")).Status);
        Assert.Equal(200, (await _json.PostAsync("/v3/kv/range", """{"key":"aw==","serializable":true}""")).Status);
    }

    [Fact]
    public async Task An_oversized_request_is_rejected()
    {
        var value = new string('A', 8 * 1024 * 1024);
        var refused = await _json.PostAsync("/v3/kv/put", $$"""{"key":"aw==","value":"{{value}}"}""");
        Assert.Equal(429, refused.Status);
        Assert.StartsWith(
            """{"error":"grpc: received message larger than max (""",
            refused.Body,
            StringComparison.Ordinal
        );

        var write = await _json.PostAsync(
            "/v3/kv/put",
            $$"""{"key":"aw==","value":"{{value[..(2 * 1024 * 1024 + 4)]}}"}"""
        );
        Assert.Equal((400, "etcdserver: request is too large"), (write.Status, write.Body[10..42]));
    }

    [Theory]
    [InlineData("<&>", "\\u003c\\u0026\\u003e")]
    [InlineData("a\"\\\n\u0001é€", "a\\\"\\\\\\n\\u0001é€")]
    public async Task Text_is_escaped_as_in_Go(string name, string written)
    {
        _api.Store.Members = [new MemberInfo(1, name, [], [], false)];
        Assert.Contains(
            $"\"name\":\"{written}\"",
            (await _json.PostAsync("/v3/cluster/member/list", "")).Body,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_web_socket_sends_one_message_per_stream_response()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
        using var socket = new ClientWebSocket();
        socket.Options.AddSubProtocol("Bearer");
        socket.Options.AddSubProtocol("token");
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{_api.Port}/v3/watch"), limit.Token);
        Assert.Equal("Bearer", socket.SubProtocol);

        await socket.SendAsync(
            Encoding.UTF8.GetBytes("""{"create_request":{"key":"aw=="}}"""),
            WebSocketMessageType.Text,
            true,
            limit.Token
        );
        Assert.EndsWith("\"created\":true}}", await ReceiveAsync(socket, limit.Token), StringComparison.Ordinal);
        await _api.Client.PutAsync("k", new string('v', 100_000));
        Assert.Contains("\"events\"", await ReceiveAsync(socket, limit.Token), StringComparison.Ordinal);
        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, limit.Token);
        Assert.Empty(_api.Log.Lines());
    }

    [Fact]
    public async Task A_web_socket_is_closed_when_the_call_has_ended()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{_api.Port}/v3/kv/range"), limit.Token);

        await socket.SendAsync(
            Encoding.UTF8.GetBytes("""{"key":"aw=="}"""),
            WebSocketMessageType.Text,
            true,
            limit.Token
        );
        Assert.StartsWith("{\"header\":", await ReceiveAsync(socket, limit.Token), StringComparison.Ordinal);
        Assert.Equal("", await ReceiveAsync(socket, limit.Token));
        Assert.Equal(WebSocketCloseStatus.NormalClosure, socket.CloseStatus);
    }

    private static async Task<string> ReceiveAsync(ClientWebSocket socket, CancellationToken cancellation)
    {
        using var message = new MemoryStream();
        var buffer = new byte[1000];
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer, cancellation);
            message.Write(buffer, 0, part.Count);
            if (part.EndOfMessage)
            {
                return Encoding.UTF8.GetString(message.ToArray());
            }
        }
    }
}
