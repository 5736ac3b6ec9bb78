using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.Expect;
using static PaxosStore.Testing.Http2Bytes;

namespace PaxosStore.Api.Tests.Common;

/// <summary>A connection pays for what the web server keeps before, beside and after its requests.</summary>
public class WebServerMemoryTests
{
    private static WatchRequest CreateWatch =>
        new()
        {
            CreateRequest = new() { Key = Bytes("k"), StartRevision = 1 },
        };

    [Fact]
    public async Task What_the_web_server_keeps_is_charged_until_the_connection_ends()
    {
        await using var api = await ApiHost.StartAsync();
        foreach (var input in KeptInput.All.Append(new("a connection that sends nothing", 8_000, [])))
        {
            using (await SendAsync(api, input.Bytes))
            {
                await Poll.UntilAsync($"charged: {input.Name}", () => api.Store.Memory.HeldBytes >= input.KeptBytes);
            }

            await Poll.UntilAsync($"released: {input.Name}", () => api.Store.Memory.HeldBytes == 0);
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_of_512_MB_serves_2000_streams_with_a_token_of_8_KB_and_gets_their_memory_back()
    {
        await using var api = await ApiHost.StartAsync();
        api.Store.Memory.LimitBytes = 384 << 20;
        Metadata token = [new("x-token", new string('t', 8_000))];
        await api.Client.PutAsync("other");

        var streams = Enumerable.Range(0, 2_000).Select(_ => api.Client.Lease.LeaseKeepAlive(token)).ToList();
        await Task.WhenAll(streams.Select(stream => stream.RequestStream.WriteAsync(new() { ID = 1 })));
        Assert.All(await Task.WhenAll(streams.Select(stream => stream.ResponseStream.MoveNext())), Assert.True);
        await Task.WhenAll(streams.Select(stream => stream.RequestStream.CompleteAsync()));

        await Poll.UntilAsync("only pooled streams are charged", () => api.Store.Memory.HeldBytes < 8 << 20);
        Assert.Empty(api.Log.Lines());
        streams.ForEach(stream => stream.Dispose());
    }

    [Fact]
    public async Task Bodies_and_the_messages_of_a_WebSocket_are_not_charged_as_headers()
    {
        await using var api = await ApiHost.StartAsync();
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{api.Port}/v3/lease/keepalive"), default);
        for (var i = 0; i < 100; i++)
        {
            await socket.SendAsync(
                Encoding.ASCII.GetBytes("{}".PadLeft(3_000)),
                WebSocketMessageType.Text,
                true,
                default(CancellationToken)
            );
            await socket.ReceiveAsync(new byte[1_000], default(CancellationToken));
        }

        await new JsonApi(api.Endpoint).PostAsync("/v3/kv/put", $$"""{"key":"{{new string('A', 300_000)}}"}""");

        await Poll.UntilAsync("little is charged", () => api.Store.Memory.HeldBytes < 300_000);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(5)]
    [InlineData(100_000)]
    public void Padding_continuations_and_packet_borders_hide_no_field(int packetBytes)
    {
        // If the padding or the priority were taken for fields, they would announce a text that skips the real ones.
        const byte PaddedWithPriority = 0x28;
        byte[] decoy = [0, .. Length(100_000)];
        byte[] input =
        [
            .. Headers(1, PaddedWithPriority, [5, .. decoy, .. LargeFields[..2], .. decoy]),
            .. Frame(type: 9, EndHeaders, id: 1, LargeFields[2..]),
        ];
        var frame = new FrameCursor();
        var meter = new HpackMeter();
        var bytes = 0L;
        foreach (var packet in input.Chunk(packetBytes))
        {
            for (ReadOnlySpan<byte> rest = packet; !rest.IsEmpty; )
            {
                if (frame.IsInPayload)
                {
                    bytes += meter.Measure(frame.ReadPayload(ref rest));
                }
                else
                {
                    frame.ReadHeader(ref rest);
                }
            }
        }

        Assert.InRange(bytes, LargeFieldsBytes, LargeFieldsBytes * 1.05);
        Assert.Equal(3_000, meter.LongestText);
    }

    [Fact]
    public void A_stored_field_keeps_its_decoded_size_behind_newer_ones()
    {
        var meter = new HpackMeter();
        byte[] small = [0x41, 0];
        byte[] huffmanOf160Zeros = [0x41, 0x80 | 100, .. new byte[100]];
        meter.Measure([.. Streams(100, _ => small), .. huffmanOf160Zeros, .. Streams(70, _ => small)]);

        // The indexes 132 and 131.
        Assert.Equal(160 * sizeof(char), meter.Measure([0xFF, 5]) - meter.Measure([0xFF, 4]));
    }

    [Fact]
    public async Task A_reset_stream_stays_charged_while_its_client_does_not_read_and_while_it_may_be_pooled()
    {
        using var request = new TestRequest();
        var connection = request.Account.Connection;
        var ledger = connection.Streams;
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        var flushing = new StreamEndWriter(pipe.Writer, ledger).WriteAsync(ZeroWindow);
        for (var id = 1; id <= 1_000; id++)
        {
            var http = new DefaultHttpContext();
            http.Features.Set<IHttp2StreamIdFeature>(new StreamIdFeature(id));
            ledger.OnHeadersFrame(id);
            ledger.OnInput(id, headerBytes: 100_000, bodyBytes: 100_000);
            ledger.Serve(http).Dispose();
            ledger.OnClosed(id);
            ledger.OnHeartbeat();
        }

        Assert.InRange(connection.Bytes, 1_000 * 200_000, 1_000 * 220_000);
        pipe.Reader.AdvanceTo((await pipe.Reader.ReadAsync()).Buffer.End);
        await flushing;
        ledger.OnHeartbeat();
        Assert.InRange(connection.Bytes, 100 * 100_000, 100 * 120_000);
        for (var second = 0; second < 14; second++)
        {
            ledger.OnHeartbeat();
        }

        Assert.InRange(connection.Bytes, 0, 200_000);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_stream_whose_deadline_passes_while_its_reply_waits_writes_nothing_more()
    {
        var ended = new TaskCompletionSource();
        await using var api = await ApiHost.StartAsync(before: http =>
        {
            if (http.Request.Path == "/etcdserverpb.Watch/Watch")
            {
                http.Response.OnCompleted(() => Task.FromResult(ended.TrySetResult()));
            }
        });
        await api.Client.PutAsync("k", new string('v', 200_000));
        var message = CreateWatch.ToByteArray();
        var headers = Headers(1, EndHeaders, [.. Http2Bytes.Watch, .. Field("grpc-timeout", "1S")]);

        using var socket = await SendAsync(
            api,
            [.. Preface, .. ZeroWindow, .. headers, .. Data(1, [0, 0, 0, 0, (byte)message.Length, .. message])]
        );

        await ended.Task.WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Empty(api.Log.Lines());
    }

    private static async Task<Socket> SendAsync(ApiHost api, byte[] bytes)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, api.Port);
        await socket.SendAsync(bytes);
        return socket;
    }

    private sealed record StreamIdFeature(int StreamId) : IHttp2StreamIdFeature;
}
