using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>
/// The server accepts any <c>:authority</c> or <c>Host</c> header. The tests write raw frames, because HTTP clients
/// normalize invalid host names.
/// </summary>
public sealed class AuthorityTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Theory]
    [InlineData(":2379")]
    [InlineData("")]
    [InlineData("127.0.0.1:2379")]
    [InlineData("node_1.cluster-a.example:2379")]
    [InlineData("[::1]:2379")]
    [InlineData("[fe80::1%25eth0]:2379")]
    [InlineData("::1")]
    [InlineData("[]")]
    [InlineData("[::1")]
    [InlineData("host:")]
    [InlineData("host:port")]
    [InlineData("a:1:2")]
    [InlineData("http://127.0.0.1:2379")]
    [InlineData("#initially=[127.0.0.1:2379;127.0.0.1:22379]")]
    [InlineData("%2Frun%2Fstore.sock")]
    [InlineData("user:secret@host:2379")]
    [InlineData("https://a,b c")]
    [InlineData(" host ")]
    [InlineData("bücher.example")]
    [InlineData("a\r\nb")]
    [InlineData("a\0b")]
    public async Task Any_authority_or_host_header_is_accepted(string name)
    {
        Assert.Equal("a message", await CallAsync("http", (":authority", name)));
        Assert.Equal("a message", await CallAsync("http", ("host", name)));
        Assert.Equal("a message", await CallAsync("http", (":authority", name), ("host", "other.example")));
        Assert.Equal("a message", await CallAsync("http", (":authority", "other.example:2379"), ("host", name)));
        Assert.Empty(_api.Log.Lines());
    }

    [Fact]
    public async Task A_call_without_an_authority_is_accepted() => Assert.Equal("a message", await CallAsync("http"));

    [Theory]
    [InlineData(301)]
    [InlineData(40_000)]
    [InlineData(200_000)]
    public async Task A_very_long_authority_is_accepted(int length) =>
        Assert.Equal("a message", await CallAsync("http", (":authority", new string('a', length))));

    [Theory]
    [InlineData("https")]
    [InlineData("unix")]
    public async Task A_scheme_forwarded_by_a_proxy_is_accepted(string scheme) =>
        Assert.Equal("a message", await CallAsync(scheme, (":authority", ":2379")));

    [Theory]
    [InlineData("GET /version HTTP/1.1\r\nHost: :2379\r\n")]
    [InlineData("GET /version HTTP/1.1\r\nHost: user@host\r\n")]
    [InlineData("GET /version HTTP/1.1\r\nHost:\r\n")]
    [InlineData("GET http://one.example/version HTTP/1.1\r\nHost: other.example\r\n")]
    public async Task Any_host_header_is_accepted_over_http1(string head)
    {
        using var socket = await ConnectAsync();
        await using var stream = new NetworkStream(socket);
        await stream.WriteAsync(Encoding.Latin1.GetBytes(head + "Connection: close\r\n\r\n"));
        Assert.StartsWith("HTTP/1.1 200", await new StreamReader(stream).ReadToEndAsync(), StringComparison.Ordinal);
    }

    // Calls Status and returns the outcome.
    private async Task<string> CallAsync(string scheme, params (string Name, string Value)[] names)
    {
        using var socket = await ConnectAsync();
        await using var stream = new NetworkStream(socket);
        await stream.WriteAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray());
        await stream.WriteAsync(Frame(type: 4, stream: 0, flags: 0, []));
        (string, string)[] head =
        [
            (":method", "POST"),
            (":scheme", scheme),
            (":path", "/etcdserverpb.Maintenance/Status"),
            .. names,
            ("content-type", "application/grpc"),
            ("te", "trailers"),
        ];
        byte[] block = [.. head.SelectMany(field => (byte[])[0, .. Text(field.Item1), .. Text(field.Item2)])];
        var pieces = block.Chunk(16_000).ToArray();
        for (var i = 0; i < pieces.Length; i++)
        {
            await stream.WriteAsync(
                Frame(
                    type: i == 0 ? (byte)1 : (byte)9,
                    stream: 1,
                    flags: i == pieces.Length - 1 ? (byte)4 : (byte)0,
                    pieces[i]
                )
            );
        }

        await stream.WriteAsync(Frame(type: 0, stream: 1, flags: 1, new byte[5]));
        return await FirstAnswerAsync(stream);
    }

    private async Task<Socket> ConnectAsync()
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, _api.Port);
        return socket;
    }

    // Encodes a string in HPACK: the length has seven bits in the first byte and seven in each further one.
    private static byte[] Text(string text)
    {
        var bytes = Encoding.UTF8.GetBytes(text);
        if (bytes.Length < 127)
        {
            return [(byte)bytes.Length, .. bytes];
        }

        var length = new List<byte> { 127 };
        var rest = bytes.Length - 127;
        for (; rest >= 128; rest >>= 7)
        {
            length.Add((byte)(rest | 128));
        }

        return [.. length, (byte)rest, .. bytes];
    }

    // Returns the outcome of the call on the first stream. Headers that end the stream carry an error.
    private static async Task<string> FirstAnswerAsync(NetworkStream stream)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(10));
        var frame = new byte[9];
        while (true)
        {
            await stream.ReadExactlyAsync(frame, limit.Token);
            var payload = new byte[(frame[0] << 16) | (frame[1] << 8) | frame[2]];
            await stream.ReadExactlyAsync(payload, limit.Token);
            if (frame[3] == 7)
            {
                return $"goodbye {payload[7]}";
            }

            if (frame[8] != 1)
            {
                continue;
            }

            if (frame[3] == 0)
            {
                return "a message";
            }

            if (frame[3] == 3)
            {
                return $"reset {payload[3]}";
            }

            if (frame[3] == 1 && (frame[4] & 1) != 0)
            {
                return "an error";
            }
        }
    }

    private static byte[] Frame(byte type, int stream, byte flags, byte[] payload)
    {
        var frame = new byte[9 + payload.Length];
        frame[0] = (byte)(payload.Length >> 16);
        frame[1] = (byte)(payload.Length >> 8);
        frame[2] = (byte)payload.Length;
        frame[3] = type;
        frame[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        payload.CopyTo(frame, 9);
        return frame;
    }
}
