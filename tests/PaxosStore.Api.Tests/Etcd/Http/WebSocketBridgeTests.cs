using System.Net.WebSockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using PaxosStore.Api.Etcd.Json;

namespace PaxosStore.Api.Tests.Etcd.Http;

public sealed class WebSocketBridgeTests
{
    [Fact]
    public async Task A_message_ends_although_all_its_bytes_were_sent_earlier()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        var received = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var server = await StartAsync(
            async (_, output, _, cancellation) =>
            {
                await output.WriteAsync("1"u8.ToArray(), cancellation);
                await received.Task.WaitAsync(cancellation);
            }
        );
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new UriBuilder(server.Urls.Single()) { Scheme = "ws" }.Uri, limit.Token);
        var buffer = new byte[16];

        var first = await socket.ReceiveAsync(buffer, limit.Token);
        received.SetResult();
        var last = await socket.ReceiveAsync(buffer, limit.Token);

        Assert.Equal((WebSocketMessageType.Text, 1, false), (first.MessageType, first.Count, first.EndOfMessage));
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
