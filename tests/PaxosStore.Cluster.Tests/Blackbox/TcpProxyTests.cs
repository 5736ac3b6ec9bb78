using System.Net;
using System.Net.Sockets;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>Members survive a reset and an orderly close alike, so no cluster test would notice a mix-up.</summary>
public sealed class TcpProxyTests
{
    [Theory]
    [InlineData(false, SocketError.Success)]
    [InlineData(true, SocketError.ConnectionReset)]
    public async Task Both_sides_can_tell_a_reset_from_a_close(bool reset, SocketError expected)
    {
        var ports = FreePorts.Take(2);
        using var listener = new TcpListener(IPAddress.Loopback, ports[1]);
        listener.Start();
        using var proxy = new TcpProxy(ports[0], CloseOnFirstChunkAsync);
        using var client = new TcpClient("127.0.0.1", ports[0]);
        using var server = await listener.AcceptSocketAsync().WaitAsync(TimeSpan.FromSeconds(30));

        client.Client.Send([1]);

        foreach (var socket in (Socket[])[client.Client, server])
        {
            socket.ReceiveTimeout = 30_000;
            Assert.Equal(0, socket.Receive(new byte[1], SocketFlags.None, out var error));
            Assert.Equal(expected, error);
        }

        async Task CloseOnFirstChunkAsync(TcpProxy.Connection connection)
        {
            await connection.ConnectAsync("127.0.0.1", ports[1]);
            await connection.RelayAsync(chunkBytes: 1, maxChunks: 1, _ => Task.Run(() => connection.Close(reset)));
        }
    }
}
