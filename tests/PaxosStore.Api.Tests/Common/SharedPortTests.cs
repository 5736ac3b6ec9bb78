using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Testing;
using PaxosStore.Testing.Differential;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Common;

/// <summary>One port serves HTTP/1.1 and HTTP/2. The router detects the protocol even in fragmented input.</summary>
public sealed class SharedPortTests
{
    private const string Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

    [Theory]
    [InlineData(21)]
    [InlineData(22)]
    public async Task The_protocol_is_detected_in_fragmented_input(int seed)
    {
        await using var api = await ApiHost.StartAsync();
        var random = new Random(seed);
        for (var round = 0; round < 60; round++)
        {
            var http2 = random.Next(2) == 0;
            var initialBytes = http2
                ? Preface + "\0\0\0\u0004\0\0\0\0\0"
                : "POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
            using var socket = await ConnectAsync(api.Port);
            foreach (var piece in SplitRandomly(Encoding.Latin1.GetBytes(initialBytes), random))
            {
                await socket.SendAsync(piece);
            }

            var answer = await FirstBytesAsync(socket);
            if (http2)
            {
                Assert.Equal(4, answer[3]);
            }
            else
            {
                Assert.StartsWith("HTTP/1.1 400", Encoding.Latin1.GetString(answer), StringComparison.Ordinal);
            }
        }

        Assert.Empty(api.Log.Lines());
    }

    [Theory]
    [InlineData("garbage\r\n\r\n")]
    [InlineData("PRI * HTTP/2.1\r\n\r\nSM\r\n\r\n")]
    [InlineData("\u0016\u0003\u0001\u0002\0\u0001\0\u0001")]
    [InlineData("\0\0\0\0\0\0\0\0\0\0\0\0")]
    public async Task An_unknown_protocol_gets_an_http1_error(string bytes)
    {
        await using var api = await ApiHost.StartAsync();
        using var socket = await ConnectAsync(api.Port);
        await socket.SendAsync(Encoding.Latin1.GetBytes(bytes));
        Assert.Matches("^HTTP/1.1 (400|505) ", Encoding.Latin1.GetString(await FirstBytesAsync(socket)));
        Assert.Empty(api.Log.Lines());
    }

    [Fact]
    public async Task Random_initial_bytes_get_a_response_or_close_the_connection()
    {
        await using var api = await ApiHost.StartAsync();
        var random = new Random(23);
        for (var round = 0; round < 120; round++)
        {
            using var socket = await ConnectAsync(api.Port);
            var bytes = new byte[random.Next(60)];
            random.NextBytes(bytes);
            var known = random.Next(Preface.Length + 1);
            await SendAsync(socket, [.. Encoding.Latin1.GetBytes(Preface[..known]), .. bytes]);
            if (random.Next(3) == 0)
            {
                socket.Close(0);
            }
            else
            {
                socket.Shutdown(SocketShutdown.Send);
            }

            if (socket.Connected)
            {
                await FirstBytesAsync(socket);
            }
        }

        var json = new JsonApi(api.Endpoint);
        Assert.Equal(200, (await json.GetAsync("/version")).Status);
        await api.Client.PutAsync("alive");
        Assert.Empty(api.Log.Lines());
    }

    [Theory]
    [InlineData("")]
    [InlineData("PRI * HTTP/2.0\r\n")]
    public async Task A_connection_is_closed_when_protocol_detection_times_out(string initialBytes)
    {
        var time = new FakeTimeProvider();
        var sockets = new SocketTransportFactory(
            Options.Create(new SocketTransportOptions()),
            NullLoggerFactory.Instance
        );
        await using var api = await ApiHost.StartAsync();
        await using var router = new ProtocolRouter(
            await sockets.BindAsync(new IPEndPoint(IPAddress.Loopback, 0)),
            time,
            api.Services.GetRequiredService<ClientAccounts>()
        );
        using var idle = await ConnectAsync(((IPEndPoint)router.Http1.EndPoint).Port);
        await idle.SendAsync(Encoding.Latin1.GetBytes(initialBytes));

        // Connections are accepted in order: once the second one is routed, the router has accepted the first.
        using var active = await ConnectAsync(((IPEndPoint)router.Http1.EndPoint).Port);
        await active.SendAsync("GET"u8.ToArray());
        await using var connection = await router.Http1.AcceptAsync()
            ?? throw new InvalidOperationException("No connection.");
        var end = FirstBytesAsync(idle);
        time.Advance(ProtocolRouter.DetectionTimeout / 2);
        Assert.False(end.IsCompleted);
        time.Advance(ProtocolRouter.DetectionTimeout);
        Assert.Empty(await end);
    }

    [Fact]
    public async Task Idle_connections_do_not_delay_shutdown()
    {
        var api = await ApiHost.StartAsync();
        using var idle = await ConnectAsync(api.Port);
        var active = new JsonApi(api.Endpoint);
        await active.GetAsync("/version");
        await api.StopAsync().WaitAsync(TimeSpan.FromSeconds(5));
        Assert.Empty(await FirstBytesAsync(idle));
        await api.DisposeAsync();
    }

    [Fact]
    public async Task Protocol_detection_does_not_consume_or_duplicate_bytes()
    {
        var sockets = new SocketTransportFactory(
            Options.Create(new SocketTransportOptions()),
            NullLoggerFactory.Instance
        );
        await using var api = await ApiHost.StartAsync();
        await using var router = new ProtocolRouter(
            await sockets.BindAsync(new IPEndPoint(IPAddress.Loopback, 0)),
            TimeProvider.System,
            api.Services.GetRequiredService<ClientAccounts>()
        );
        using var socket = await ConnectAsync(((IPEndPoint)router.Http2.EndPoint).Port);
        await socket.SendAsync(Encoding.Latin1.GetBytes(Preface[..10]));
        await Task.Delay(20);
        await socket.SendAsync(Encoding.Latin1.GetBytes(Preface[10..] + "more"));

        await using var connection = await router.Http2.AcceptAsync()
            ?? throw new InvalidOperationException("No connection.");
        var read = await connection.Transport.Input.ReadAsync();
        Assert.Equal(Preface + "more", Encoding.Latin1.GetString(read.Buffer));
        connection.Transport.Input.AdvanceTo(read.Buffer.End);
    }

    private static IEnumerable<ArraySegment<byte>> SplitRandomly(byte[] bytes, Random random)
    {
        for (var at = 0; at < bytes.Length; )
        {
            var length = Math.Min(bytes.Length - at, 1 + random.Next(random.Next(2) == 0 ? 3 : 40));
            yield return new ArraySegment<byte>(bytes, at, length);
            at += length;
        }
    }

    private static async Task<Socket> ConnectAsync(int port)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, port);
        return socket;
    }

    private static async Task SendAsync(Socket socket, byte[] bytes)
    {
        if (bytes.Length > 0)
        {
            await socket.SendAsync(bytes);
        }
    }

    // Returns the first bytes; none when the server closed or reset the connection.
    private static async Task<byte[]> FirstBytesAsync(Socket socket)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
        var buffer = new byte[1000];
        try
        {
            return buffer[..await socket.ReceiveAsync(buffer, limit.Token)];
        }
        catch (SocketException)
        {
            return [];
        }
    }
}
