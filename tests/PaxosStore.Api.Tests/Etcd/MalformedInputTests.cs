using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using Etcdserverpb;
using Google.Protobuf;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Kv.Memory;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Malformed input causes an error or closes the connection, and does not affect other clients.</summary>
public sealed class MalformedInputTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task Random_bytes_close_only_their_own_connection()
    {
        var random = new Random(4711);
        for (var round = 0; round < 40; round++)
        {
            using var socket = await ConnectAsync();
            if (round % 2 == 1)
            {
                await socket.SendAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray());
            }

            var bytes = new byte[random.Next(1, 20_000)];
            random.NextBytes(bytes);
            await TrySendAsync(socket, bytes);
            socket.Shutdown(SocketShutdown.Send);
            await DrainAsync(socket);
        }

        await AssertHealthyAsync();
    }

    [Fact]
    public async Task An_oversize_http2_frame_closes_the_connection()
    {
        using var socket = await ConnectAsync();
        await socket.SendAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray());
        await socket.SendAsync(Frame(length: 0, type: 4, stream: 0));
        await socket.SendAsync(Frame(length: 0xFFFFFF, type: 0, stream: 1));
        await DrainAsync(socket);
        await AssertHealthyAsync();
    }

    [Fact]
    public async Task A_connection_that_resets_its_streams_at_once_is_closed()
    {
        // The indexed fields of HPACK for GET, http and the root, and a literal authority.
        byte[] fields = [0x82, 0x86, 0x84, 0x01, 0x01, (byte)'x'];
        var streams = Enumerable
            .Range(0, 5_000)
            .SelectMany(i =>
                (byte[])
                    [
                        .. Frame(fields.Length, type: 1, stream: (2 * i) + 1, flags: 5),
                        .. fields,
                        .. Frame(length: 4, type: 3, stream: (2 * i) + 1),
                        .. new byte[4],
                    ]
            );

        await AssertClosedForAsync(streams);
    }

    [Fact]
    public async Task A_connection_that_never_ends_its_answered_streams_is_closed()
    {
        byte[] fields = [0x83, 0x86, 0x84, 0x01, 0x01, (byte)'x'];
        var streams = Enumerable
            .Range(0, 5_000)
            .SelectMany(i => Frame(fields.Length, type: 1, stream: (2 * i) + 1, flags: 4).Concat(fields));

        await AssertClosedForAsync(streams);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_connection_that_resets_each_stream_after_its_reply_stays_open()
    {
        await Parallel.ForAsync(
            0,
            2_000,
            new ParallelOptions { MaxDegreeOfParallelism = 16 },
            async (_, cancellation) =>
            {
                using var stream = _api.Client.Lease.LeaseKeepAlive(cancellationToken: cancellation);
                await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 }, cancellation);
                Assert.True(await stream.ResponseStream.MoveNext(cancellation));
            }
        );

        await AssertHealthyAsync();
    }

    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(1)]
    [InlineData(7)]
    [InlineData(100_000)]
    public async Task The_web_server_gets_all_input_but_few_new_streams_at_a_time(int packetBytes)
    {
        static byte[] Stream(int id) =>
            [.. Frame(length: 3, type: 1, id), 1, 1, 1, .. Frame(length: 1, type: 0, id), 1];
        byte[] input = [.. new byte[24], .. Http2Bytes.Streams(1_000, Stream)];
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0));
        using var account = new ConnectionAccount(_api.Services.GetRequiredService<ClientAccounts>(), null, () => { });
        await using var connection = new DefaultConnectionContext();
        var pacer = new StreamPacer(new DuplexPipe(pipe.Reader, pipe.Writer), account, connection);
        var received = new List<byte>();
        foreach (var packet in input.Chunk(packetBytes))
        {
            await pipe.Writer.WriteAsync(packet);
            for (var end = received.Count + packet.Length; received.Count < end; )
            {
                var slice = (await pacer.ReadAsync()).Buffer;
                Assert.InRange(slice.Length, 1, 24 + (32 * Stream(1).Length));
                received.AddRange(slice.ToArray());
                pacer.AdvanceTo(slice.End);
            }
        }

        Assert.Equal(input, received);
        Assert.InRange(account.Bytes / MemoryFactors.RequestBytes, 1_000, 1_010);
    }

    [Fact]
    public async Task The_waiting_streams_of_a_client_that_has_left_are_dropped()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await client.ConnectAsync(listener.LocalEndpoint);
        using var accepted = await listener.AcceptSocketAsync();
        await using var connection = new DefaultConnectionContext();
        connection.Features.Set<IConnectionSocketFeature>(new SocketFeature(accepted));
        var pipe = new Pipe();
        var streams = Http2Bytes.Streams(1_000, id => Frame(length: 0, type: 1, id));
        await pipe.Writer.WriteAsync((byte[])[.. new byte[24], .. streams]);
        using var account = new ConnectionAccount(_api.Services.GetRequiredService<ClientAccounts>(), null, () => { });
        var pacer = new StreamPacer(new DuplexPipe(pipe.Reader, pipe.Writer), account, connection);
        pacer.AdvanceTo((await pacer.ReadAsync()).Buffer.End);

        // The first slice has two streams, and the fixed charge of a connection covers one.
        Assert.Equal(1, account.Bytes / MemoryFactors.RequestBytes);
        pacer.AdvanceTo((await pacer.ReadAsync()).Buffer.End);

        client.Close(timeout: 0);
        await Poll.UntilAsync("the reset arrives", () => accepted.Poll(0, SelectMode.SelectRead));

        await Assert.ThrowsAsync<ConnectionAbortedException>(() => pacer.ReadAsync().AsTask());
    }

    [Fact]
    public async Task Half_open_connections_do_not_hold_up_others()
    {
        var sockets = new List<Socket>();
        for (var i = 0; i < 200; i++)
        {
            sockets.Add(await ConnectAsync());
            if (i % 2 == 0)
            {
                await sockets[^1].SendAsync("PRI * HTT"u8.ToArray());
            }
        }

        await AssertHealthyAsync();
        foreach (var socket in sockets)
        {
            socket.Dispose();
        }
    }

    [Theory]
    [InlineData("/etcdserverpb.KV/Put")]
    [InlineData("/etcdserverpb.KV/Txn")]
    [InlineData("/etcdserverpb.Maintenance/Status")]
    [InlineData("/etcdserverpb.Watch/Watch")]
    [InlineData("/etcdserverpb.Lease/LeaseKeepAlive")]
    [InlineData("/grpc.health.v1.Health/Watch")]
    public async Task An_invalid_protobuf_message_returns_an_error(string method)
    {
        var (status, text) = await PostAsync(method, Message([0x0A, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F, 1, 2, 3]));
        Assert.Equal(("13", "grpc: error unmarshalling request"), (status, text));
        await AssertHealthyAsync();
    }

    [Fact]
    public async Task A_transaction_that_nests_too_deep_learns_the_limit()
    {
        const string Method = "/etcdserverpb.KV/Txn";
        using var http = new HttpClient();

        Assert.True((await _api.Client.Kv.TxnAsync(Nest(48))).Succeeded);
        Assert.Equal(
            ("3", "etcdserver: transactions nest more than 49 levels deep"),
            await PostAsync(Method, Message(Nest(50).ToByteArray()))
        );
        Assert.Contains("succeeded", await PostJsonAsync(84), StringComparison.Ordinal);
        Assert.Contains("nests more than 256 levels", await PostJsonAsync(85), StringComparison.Ordinal);

        static TxnRequest Nest(int levels) =>
            Txn([levels == 0 ? Put("a") : new RequestOp { RequestTxn = Nest(levels - 1) }]);

        async Task<string> PostJsonAsync(int levels)
        {
            var json = Enumerable
                .Range(0, levels)
                .Aggregate("""{"success":[{"request_put":{"key":"YQ=="}}]}""", (inner, _) =>
                    $$"""{"success":[{"request_txn":{{inner}}}]}"""
                );
            using var reply = await http.PostAsync($"http://127.0.0.1:{_api.Port}/v3/kv/txn", new StringContent(json));
            return await reply.Content.ReadAsStringAsync();
        }
    }

    [Theory]
    [InlineData("/etcdserverpb.Watch/Watch")]
    [InlineData("/etcdserverpb.Lease/LeaseKeepAlive")]
    [InlineData("/etcdserverpb.KV/Put")]
    public async Task An_unknown_payload_format_fails_the_stream(string method)
    {
        const byte format = 7;
        var (status, text) = await PostAsync(method, [format, .. Message([])[1..]]);
        Assert.Equal(("13", "grpc: received unexpected payload format"), (status, text));
        await AssertHealthyAsync();
    }

    [Fact]
    public async Task A_message_that_claims_a_hundred_megabytes_is_rejected_before_it_is_read()
    {
        var head = new byte[5];
        BinaryPrimitives.WriteInt32BigEndian(head.AsSpan(1), 100_000_000);
        var (status, text) = await PostAsync("/etcdserverpb.KV/Put", [.. head, .. new byte[1000]]);
        Assert.Equal("8", status);
        Assert.Contains("exceeds", text, StringComparison.Ordinal);
        await AssertHealthyAsync();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(7)]
    [InlineData(16)]
    public async Task A_unary_call_needs_exactly_one_message(int bodyBytes)
    {
        var put = Message(new PutRequest { Key = Bytes("k") }.ToByteArray());
        byte[] twice = [.. put, .. put];

        var (status, _) = await PostAsync("/etcdserverpb.KV/Put", twice[..bodyBytes]);

        Assert.Equal(("13", 1), (status, _api.Store.View.Revision));
        await AssertHealthyAsync();
    }

    [Theory]
    [InlineData("gzip", 1_000, "0")]
    [InlineData("gzip", 10_000_000, "8")]
    [InlineData("deflate", 1_000, "13")]
    [InlineData("identity", 1_000, "13")]
    [InlineData("snappy", 1_000, "12")]
    public async Task A_gzipped_request_must_say_so_and_keep_the_limit(string encoding, int valueBytes, string expected)
    {
        using var compressed = new MemoryStream();
        await using (var gzip = new GZipStream(compressed, CompressionLevel.Fastest))
        {
            new PutRequest { Key = Bytes("k"), Value = ByteString.CopyFrom(new byte[valueBytes]) }.WriteTo(gzip);
        }

        byte[] body = [1, .. Message(compressed.ToArray())[1..]];
        var (status, _) = await PostAsync("/etcdserverpb.KV/Put", body, ("grpc-encoding", encoding));

        Assert.Equal(expected, status);
        await AssertHealthyAsync();
    }

    [Fact]
    public async Task The_member_ends_a_call_at_its_deadline_and_ignores_an_invalid_one()
    {
        var put = Message(new PutRequest { Key = Bytes("k") }.ToByteArray());
        foreach (var timeout in (string[])["99999999H", "1x", "-1S", "S"])
        {
            Assert.Equal("0", (await PostAsync("/etcdserverpb.KV/Put", put, ("grpc-timeout", timeout))).Status);
        }

        _api.Store.Stall = new TaskCompletionSource();
        Assert.Equal("4", (await PostAsync("/etcdserverpb.KV/Range", put, ("grpc-timeout", "50000u"))).Status);
    }

    [Fact]
    public async Task Unknown_fields_are_ignored()
    {
        byte[] unknown = [0xF8, 0x3F, 0x2A, 0xFA, 0x3F, 0x03, 1, 2, 3];
        var put = new PutRequest { Key = Bytes("k"), Value = Bytes("v") }.ToByteArray();
        var (status, _) = await PostAsync("/etcdserverpb.KV/Put", Message([.. put, .. unknown]));
        Assert.Equal("0", status);
        Assert.Equal(Bytes("v"), (await _api.Client.Kv.RangeAsync(new RangeRequest { Key = Bytes("k") })).Kvs[0].Value);
    }

    [Fact]
    public async Task Unknown_methods_and_services_are_unimplemented()
    {
        foreach (var method in (string[])["/etcdserverpb.KV/Unheard", "/etcdserverpb.Auth/AuthDance", "/no.Such/Thing"])
        {
            var (status, _) = await PostAsync(method, Message([]));
            Assert.Equal("12", status);
        }
    }

    private static byte[] Frame(int length, byte type, int stream, byte flags = 0)
    {
        var frame = new byte[9];
        frame[0] = (byte)(length >> 16);
        frame[1] = (byte)(length >> 8);
        frame[2] = (byte)length;
        frame[3] = type;
        frame[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        return frame;
    }

    private static byte[] Message(byte[] payload)
    {
        var message = new byte[5 + payload.Length];
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), payload.Length);
        payload.CopyTo(message, 5);
        return message;
    }

    private async Task<(string Status, string Text)> PostAsync(
        string method,
        byte[] body,
        params (string Name, string Value)[] headers
    )
    {
        using var http = new HttpClient { Timeout = TimeSpan.FromSeconds(10) };
        using var request = new HttpRequestMessage(HttpMethod.Post, _api.Endpoint + method)
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ByteArrayContent(body),
        };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/grpc");
        Array.ForEach(headers, header => request.Headers.Add(header.Name, header.Value));
        request.Headers.TE.Add(new TransferCodingWithQualityHeaderValue("trailers"));
        using var response = await http.SendAsync(request);
        await response.Content.ReadAsByteArrayAsync();
        return (Header(response, "grpc-status"), Header(response, "grpc-message"));
    }

    private static string Header(HttpResponseMessage response, string name)
    {
        if (response.TrailingHeaders.TryGetValues(name, out var trailer))
        {
            return trailer.First();
        }

        return response.Headers.TryGetValues(name, out var header) ? header.First() : "";
    }

    private async Task<Socket> ConnectAsync()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, _api.Port);
        return socket;
    }

    private static async Task TrySendAsync(Socket socket, byte[] bytes)
    {
        try
        {
            await socket.SendAsync(bytes);
        }
        catch (SocketException)
        {
            // The server may close the connection before it has all bytes.
        }
    }

    private async Task AssertClosedForAsync(IEnumerable<byte> streams)
    {
        using var socket = await ConnectAsync();

        await TrySendAsync(
            socket,
            [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(0, type: 4, stream: 0), .. streams]
        );

        await DrainAsync(socket);
        Assert.Contains("resets HTTP/2 streams", Assert.Single(_api.Log.Lines()), StringComparison.Ordinal);
    }

    // Waits until the server closes or resets the connection.
    private static async Task DrainAsync(Socket socket)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
        var buffer = new byte[4096];
        try
        {
            while (await socket.ReceiveAsync(buffer, limit.Token) > 0) { }
        }
        catch (SocketException)
        {
            // The server has reset the connection.
        }
    }

    private async Task AssertHealthyAsync()
    {
        using var fresh = new PaxosStore.Testing.EtcdClient(_api.Endpoint);
        await fresh.PutAsync("alive").WaitAsync(TimeSpan.FromSeconds(5));
        Assert.Empty(_api.Log.Lines());
    }

    private sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed record SocketFeature(Socket Socket) : IConnectionSocketFeature;
}
