using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Net.WebSockets;
using PaxosStore.Kv.Znodes;
using PaxosStore.Testing;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>One hostile connection to one member. It stays open until its round ends.</summary>
/// <param name="readsReplies">Whether it reads its replies, or leaves them with the member.</param>
/// <param name="roundEnd">Cancelled when the round is over.</param>
internal sealed class Attacker(MemberPorts member, Identity identity, bool readsReplies, CancellationToken roundEnd)
    : IDisposable
{
    // A small window makes the member, not the kernel, hold an unread reply.
    private const int ReceiveBufferBytes = 16 << 10;

    private readonly List<IDisposable> _open = [];
    private HttpClient? _http;
    private long _repliedBytes;

    public MemberPorts Member => member;

    public CancellationToken RoundEnd => roundEnd;

    /// <summary>Gets the bytes of all replies that the connection has read.</summary>
    public long RepliedBytes => Volatile.Read(ref _repliedBytes);

    /// <summary>Gets the status of each reply, which shows whether the request has reached its handler.</summary>
    public ConcurrentQueue<string> Outcomes { get; } = new();

    private HttpClient Http =>
        _http ??= new HttpClient(
            new SocketsHttpHandler
            {
                ConnectCallback = async (to, _) => await ConnectAsync(to.DnsEndPoint.Port),
                MaxResponseDrainSize = 0,
            }
        );

    /// <summary>Calls a gRPC method with framed messages.</summary>
    public Task CallAsync(string method, byte[] frames)
    {
        var request = new HttpRequestMessage(HttpMethod.Post, $"http://127.0.0.1:{member.Etcd}/{method}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new DuplexContent(frames) { Headers = { ContentType = new("application/grpc") } },
        };
        return SendAsync(request);
    }

    public Task SendAsync(string method, int port, string target, byte[]? body = null) =>
        SendAsync(
            new HttpRequestMessage(new HttpMethod(method), $"http://127.0.0.1:{port}{target}")
            {
                Content = body is null ? null : new ByteArrayContent(body),
            }
        );

    /// <summary>Opens a ZooKeeper session and sends requests without waiting for their replies.</summary>
    public async Task SendAsync(byte[] zooKeeperFrames, int replies)
    {
        var client = Keep(new ZkClient(await ConnectAsync(member.ZooKeeper)));
        await client.HandshakeAsync(timeoutMs: 10_000).WaitAsync(roundEnd);
        if (identity.Name is { } user)
        {
            await client.AskAsync(ZkRequest.Auth($"{user}:{Identity.Password}")).WaitAsync(roundEnd);
        }

        var sending = client.SendBytesAsync(zooKeeperFrames);
        for (var i = 0; readsReplies && i < replies; i++)
        {
            var frame = await client.ReceiveFrameAsync().WaitAsync(roundEnd) ?? throw new EndOfStreamException();
            _repliedBytes += frame.Length;
            if (i == 0)
            {
                Outcomes.Enqueue($"{(ZnodeError)BinaryPrimitives.ReadInt32BigEndian(frame.AsSpan(12))}");
            }
        }

        await sending.WaitAsync(roundEnd);
    }

    /// <summary>Sends bytes on a new connection, and reads until the member closes it.</summary>
    public async Task SendBytesAsync(int port, byte[] bytes)
    {
        var stream = await ConnectAsync(port);
        await stream.WriteAsync(bytes, roundEnd);
        await DrainAsync(stream);
    }

    /// <summary>Sends one request of the JSON gateway over a WebSocket.</summary>
    public async Task SendOverWebSocketAsync(string path, byte[] request)
    {
        var socket = Keep(new ClientWebSocket());
        socket.Options.SetRequestHeader("Authorization", identity.Token ?? "");
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{member.Etcd}{path}"), Http, roundEnd);
        await socket.SendAsync(request, WebSocketMessageType.Text, endOfMessage: true, roundEnd);
        await DrainAsync(Keep(WebSocketStream.CreateReadableMessageStream(socket)));
    }

    public async Task QueryAsync(byte[] dnsQuery)
    {
        using var udp = new UdpClient("127.0.0.1", member.Dns);
        await udp.SendAsync(dnsQuery, roundEnd);
        var reply = await udp.ReceiveAsync(roundEnd);
        Interlocked.Add(ref _repliedBytes, reply.Buffer.Length);
    }

    public void Dispose()
    {
        _http?.Dispose();
        lock (_open)
        {
            _open.ForEach(resource => resource.Dispose());
        }
    }

    private async Task SendAsync(HttpRequestMessage request)
    {
        if (identity.Token is { } token)
        {
            request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        }

        var response = Keep(await Http.SendAsync(Keep(request), HttpCompletionOption.ResponseHeadersRead, roundEnd));
        Outcomes.Enqueue(
            response.Headers.TryGetValues("grpc-status", out var code)
                ? $"{Enum.Parse<Grpc.Core.StatusCode>(code.First())}"
                : $"{(int)response.StatusCode}"
        );
        await DrainAsync(await response.Content.ReadAsStreamAsync(roundEnd));
    }

    private async Task DrainAsync(Stream reply)
    {
        var buffer = new byte[readsReplies ? 32 << 10 : 0];
        while (readsReplies && await reply.ReadAsync(buffer, roundEnd) is > 0 and var count)
        {
            Interlocked.Add(ref _repliedBytes, count);
        }
    }

    private async Task<Stream> ConnectAsync(int port)
    {
        var socket = Keep(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        socket.LingerState = new LingerOption(true, 0);
        if (!readsReplies)
        {
            socket.ReceiveBufferSize = ReceiveBufferBytes;
        }

        await socket.ConnectAsync(IPAddress.Loopback, port, roundEnd);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private T Keep<T>(T resource)
        where T : IDisposable
    {
        lock (_open)
        {
            _open.Add(resource);
        }

        return resource;
    }

    /// <summary>A body that HTTP/2 may still be sending while the reply arrives.</summary>
    private sealed class DuplexContent(byte[] bytes) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            stream.WriteAsync(bytes).AsTask();

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}

/// <summary>The client ports of one member.</summary>
internal sealed record MemberPorts(int Etcd, int Consul, int Dns, int ZooKeeper);
