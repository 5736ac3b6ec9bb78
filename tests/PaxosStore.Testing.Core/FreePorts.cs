using System.Net;
using System.Net.Sockets;

namespace PaxosStore.Testing;

/// <summary>
/// Allocates free loopback ports. The ports are below the ephemeral range, so outgoing connections cannot take a port
/// before a test listens on it or while a member restarts. Concurrent test processes use different ranges.
/// </summary>
public static class FreePorts
{
    private const int Lowest = 10_000;
    private const int RangeSize = 3_000;
    private const int Ranges = 7;

    private static readonly Lock Gate = new();
    private static readonly (int First, FileStream Claim) Range = ClaimRange();
    private static int _next = Random.Shared.Next(RangeSize);

    /// <summary>Returns an unused port. A port is reused only after the whole range has been cycled through.</summary>
    public static int One()
    {
        lock (Gate)
        {
            while (true)
            {
                _next = (_next + 1) % RangeSize;
                if (IsFree(Range.First + _next))
                {
                    return Range.First + _next;
                }
            }
        }
    }

    /// <summary>Returns <paramref name="count"/> different ports.</summary>
    public static int[] Take(int count) => [.. Enumerable.Range(0, count).Select(_ => One())];

    /// <summary>
    /// Claims the first range that no other process uses. Its file stays locked until this process ends.
    /// </summary>
    private static (int First, FileStream Claim) ClaimRange()
    {
        for (var i = 0; i < Ranges; i++)
        {
            var path = Path.Combine(Path.GetTempPath(), $"paxosstore-test-ports-{Environment.UserName}-{i}.lock");
            try
            {
                return (
                    Lowest + (i * RangeSize),
                    new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None)
                );
            }
            catch (IOException)
            {
                // Another test process uses this range.
            }
        }

        throw new InvalidOperationException(
            $"{Ranges} test processes use all ranges of ports; end those that are left over: `lsof "
                + $"{Path.GetTempPath()}paxosstore-test-ports-*`"
        );
    }

    private static bool IsFree(int port)
    {
        try
        {
            // The socket does not listen, because a child process keeps a copy between its fork and its exec.
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }
}
