using System.Net;
using System.Net.Sockets;
using ARSoft.Tools.Net.Dns;

namespace PaxosStore.Api.Consul.Dns;

/// <summary>Passes a query on to one server, over the client's transport, which decides the reply's size.</summary>
/// <remarks>
/// The DNS library's client is of no use here. It drops a truncated reply, sends some types only over TCP, follows a
/// silence with TCP, and reads from TCP without a deadline.
/// </remarks>
internal static class DnsExchange
{
    /// <summary>Returns the reply for the client. Only <paramref name="deadline"/> ends the wait.</summary>
    /// <param name="server">The server to ask.</param>
    /// <param name="query">The client's query.</param>
    /// <param name="maxUdpBytes">The longest datagram to ask for.</param>
    /// <param name="options">What an agent tells a member.</param>
    /// <param name="deadline">Ends the attempt.</param>
    /// <exception cref="SocketException">The server is unreachable, or breaks the protocol.</exception>
    internal static async Task<byte[]> AskAsync(
        IPEndPoint server,
        DnsQuery query,
        int maxUdpBytes,
        EDnsOptionBase[] options,
        CancellationToken deadline
    )
    {
        var sent = query.EncodeForServer(maxUdpBytes, options);
        var target = (IPEndPoint)DualStack.Unmap(server)!;
        if (query.Protocol != TransportProtocol.Udp)
        {
            return query.Relay(sent, await AskOverTcpAsync(target, sent, deadline))
                ?? throw new SocketException((int)SocketError.ProtocolNotSupported, "it answers another question");
        }

        // A socket of its own gives each query a random port, which a forged reply must guess along with the ID.
        using var socket = new Socket(target.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
        await socket.ConnectAsync(target, deadline);
        await socket.SendAsync(sent, deadline);

        // The spare byte reveals a datagram that is longer than was asked for, and that the buffer has cut.
        var buffer = new byte[Math.Min(query.MaxReplyBytes, maxUdpBytes) + 1];
        while (true)
        {
            var length = await socket.ReceiveAsync(buffer, deadline);
            if (query.Relay(sent, buffer.AsSpan(0, length), isCut: length == buffer.Length) is { } reply)
            {
                return reply;
            }
        }
    }

    private static async Task<byte[]> AskOverTcpAsync(IPEndPoint server, byte[] query, CancellationToken deadline)
    {
        using var socket = await Dialer.ConnectAsync([server.Address], server.Port, deadline);
        try
        {
            await using var stream = new NetworkStream(socket);
            await stream.WriteAsync(DnsWire.Frame(query), deadline);
            return await DnsWire.ReadFrameAsync(stream, onLength: null, deadline);
        }
        catch (IOException)
        {
            throw new SocketException((int)SocketError.ConnectionReset);
        }
    }
}
