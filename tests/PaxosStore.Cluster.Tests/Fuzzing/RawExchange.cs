using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Sends bytes over one connection and waits until the other side closes it.</summary>
internal static class RawExchange
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Sends the bytes and accepts a response, a close or a reset. The caller detects an unresponsive server by the
    /// duration of the call.
    /// </summary>
    public static async Task RunAsync(int port, byte[] bytes, bool abort)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        using var limit = new CancellationTokenSource(MaxWait);
        await socket.ConnectAsync(IPAddress.Loopback, port, limit.Token);
        try
        {
            await socket.SendAsync(bytes, limit.Token);
            if (abort)
            {
                socket.LingerState = new LingerOption(true, 0);
                return;
            }

            socket.Shutdown(SocketShutdown.Send);
            var buffer = new byte[16 * 1024];
            while (await socket.ReceiveAsync(buffer, limit.Token) > 0) { }
        }
        catch (Exception e)
            when (e is SocketException || (e is OperationCanceledException && limit.IsCancellationRequested))
        {
            socket.LingerState = new LingerOption(true, 0);
        }
    }
}
