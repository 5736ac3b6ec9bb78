using System.Buffers.Binary;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using PaxosStore.Api.Etcd.Json;

namespace PaxosStore.Api.Tests.Etcd.Http;

public sealed class WebSocketBridgeTests
{
    private const int MaxFrameBytes = 8 << 20;

    [Theory]
    [InlineData(70_000)]
    [InlineData(MaxFrameBytes)]
    public async Task A_message_is_one_frame(int length)
    {
        await using var server = await StartAsync(
            async (_, output, _, cancellation) =>
            {
                await output.WriteAsync(new byte[length], cancellation);
                await output.WriteAsync("\n"u8.ToArray(), cancellation);
            }
        );
        using var http = new HttpClient();
        using var request = new HttpRequestMessage(HttpMethod.Get, server.Urls.Single());
        request.Headers.Add("Connection", "Upgrade");
        request.Headers.Add("Upgrade", "websocket");
        request.Headers.Add("Sec-WebSocket-Version", "13");
        request.Headers.Add("Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA==");
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        var head = new byte[10];

        await (await response.Content.ReadAsStreamAsync()).ReadExactlyAsync(head);

        // The final frame of a text, with a length of 64 bits.
        Assert.Equal([0x81, 127], head[..2]);
        Assert.Equal(length, BinaryPrimitives.ReadInt64BigEndian(head.AsSpan(2)));
    }

    [Fact]
    public async Task A_message_ends_although_all_its_bytes_were_sent_earlier()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var received = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var server = await StartAsync(
            async (_, output, _, cancellation) =>
            {
                await output.WriteAsync(new byte[MaxFrameBytes + 1], cancellation);
                await received.Task.WaitAsync(cancellation);
            }
        );
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new UriBuilder(server.Urls.Single()) { Scheme = "ws" }.Uri, limit.Token);
        var buffer = new byte[64 << 10];

        for (var count = 0; count <= MaxFrameBytes; )
        {
            var part = await socket.ReceiveAsync(buffer, limit.Token);
            Assert.False(part.EndOfMessage);
            count += part.Count;
        }

        received.SetResult();
        var last = await socket.ReceiveAsync(buffer, limit.Token);

        Assert.Equal((WebSocketMessageType.Text, 0, true), (last.MessageType, last.Count, last.EndOfMessage));
    }

    private static async Task<WebApplication> StartAsync(WebSocketBridge.Call call)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        var app = builder.Build();
        app.UseWebSockets();
        app.Run(async http =>
        {
            using var request = new TestRequest();
            http.Features.Set(request.Account);
            await WebSocketBridge.RunAsync(http, call);
        });
        await app.StartAsync();
        return app;
    }
}
