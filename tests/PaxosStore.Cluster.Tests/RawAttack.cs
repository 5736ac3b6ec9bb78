using System.Net;
using System.Net.Sockets;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Cluster.Tests;

/// <summary>Sends malformed data over plain TCP connections.</summary>
internal static class RawAttack
{
    /// <summary>The length that a frame or message claims to have, in bytes.</summary>
    public const int HugeLength = 100 * 1024 * 1024;

    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(5);

    /// <summary>Gets the first bytes of an HTTP/2 client.</summary>
    public static byte[] Preface { get; } = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray();

    /// <summary>The first bytes that a member sends to another.</summary>
    public static byte[] PeerPreface { get; } =
    [.. "PaxosPeer/1A"u8, .. CreatePeerHeader(8, Crc32C.Compute("PaxosPeer/1Aattacker"u8)), .. "attacker"u8];

    /// <summary>Returns a valid header of a frame between members.</summary>
    public static byte[] CreatePeerHeader(int length, uint payloadChecksum = 0)
    {
        byte[] words = [.. BitConverter.GetBytes(length), .. BitConverter.GetBytes(payloadChecksum)];
        return [.. words, .. BitConverter.GetBytes(Crc32C.Compute(words))];
    }

    /// <summary>Sends random bytes after an optional valid prefix.</summary>
    public static async Task GarbageAsync(int port, Random random, int connections, byte[] prefix)
    {
        for (var i = 0; i < connections; i++)
        {
            var bytes = new byte[random.Next(1, 20_000)];
            random.NextBytes(bytes);
            await SendAsync(port, [prefix, bytes]);
        }
    }

    /// <summary>
    /// Sends a header that announces a huge length, and then as many bytes as the other side accepts.
    /// </summary>
    public static Task HugeFrameAsync(int port, byte[] header, byte[] prefix)
    {
        var zeros = new byte[1 << 20];
        return SendAsync(port, [prefix, header, .. Enumerable.Repeat(zeros, HugeLength >> 20)]);
    }

    /// <summary>Connects, sends the data and disconnects. The member may close the connection or not respond.</summary>
    private static async Task SendAsync(int port, IEnumerable<byte[]> parts)
    {
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        using var cancellation = new CancellationTokenSource(MaxWait);
        await socket.ConnectAsync(IPAddress.Loopback, port, cancellation.Token);
        try
        {
            foreach (var part in parts.Where(p => p.Length > 0))
            {
                await socket.SendAsync(part, cancellation.Token);
            }

            socket.Shutdown(SocketShutdown.Send);
            using var shorter = new CancellationTokenSource(TimeSpan.FromMilliseconds(50));
            while (await socket.ReceiveAsync(new byte[4096], shorter.Token) > 0) { }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            socket.LingerState = new LingerOption(true, 0);
        }
    }
}

/// <summary>Connections that send almost nothing and stay open.</summary>
internal sealed class HalfOpenConnections : IDisposable
{
    private readonly List<Socket> _sockets = [];

    public static async Task<HalfOpenConnections> OpenAsync(int port, int count, byte[] beginning)
    {
        var connections = new HalfOpenConnections();
        for (var i = 0; i < count; i++)
        {
            var socket = new Socket(SocketType.Stream, ProtocolType.Tcp)
            {
                LingerState = new LingerOption(i % 2 == 0, 0),
            };
            connections._sockets.Add(socket);
            await socket.ConnectAsync(IPAddress.Loopback, port);
            await socket.SendAsync(beginning.AsMemory(0, i % (beginning.Length + 1)));
        }

        return connections;
    }

    public void Dispose() => _sockets.ForEach(s => s.Dispose());
}
