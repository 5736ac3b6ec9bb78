using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using PaxosStore.Testing;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>
/// A TCP proxy that delays the bytes in both directions without limiting their rate. It uses dedicated threads, because
/// the timers of .NET have a resolution of a millisecond or more.
/// </summary>
internal sealed partial class DelayProxy : IDisposable
{
    // Waking the threads adds the rest of half a millisecond.
    private static readonly TimeSpan OneWayDelay = TimeSpan.FromMicroseconds(400);

    private readonly TcpListener _listener;
    private readonly int _targetPort;

    public DelayProxy(int targetPort)
    {
        _targetPort = targetPort;
        _listener = new TcpListener(IPAddress.Loopback, Port);
        _listener.Start();
        _ = RunOnThread(Accept);
    }

    /// <summary>Gets the loopback port on which the proxy listens.</summary>
    public int Port { get; } = FreePorts.One();

    /// <summary>Returns the median round trip of one byte through a proxy.</summary>
    public static TimeSpan MeasureRoundTrip()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var proxy = new DelayProxy(((IPEndPoint)listener.LocalEndpoint).Port);
        using var client = CreateSocket();
        client.Connect(IPAddress.Loopback, proxy.Port);
        using var server = listener.AcceptSocket();
        var message = new byte[1];
        var roundTrips = new TimeSpan[201];
        for (var i = 0; i < roundTrips.Length; i++)
        {
            var start = Stopwatch.GetTimestamp();
            client.Send(message);
            server.Receive(message);
            server.Send(message);
            client.Receive(message);
            roundTrips[i] = Stopwatch.GetElapsedTime(start);
        }

        return roundTrips.Order().ElementAt(roundTrips.Length / 2);
    }

    /// <summary>Stops listening. Each open connection ends when one of its sides closes.</summary>
    public void Dispose() => _listener.Dispose();

    private void Accept()
    {
        while (true)
        {
            _ = ServeAsync(_listener.AcceptSocket());
        }
    }

    private async Task ServeAsync(Socket accepted)
    {
        using var source = accepted;
        using var target = CreateSocket();
        source.NoDelay = true;
        await RunOnThread(() => target.Connect(IPAddress.Loopback, _targetPort));
        if (target.Connected)
        {
            await Task.WhenAny(ForwardAsync(source, target), ForwardAsync(target, source));
        }
    }

    private static async Task ForwardAsync(Socket from, Socket to)
    {
        using var inFlight = new BlockingCollection<(long Received, byte[] Bytes)>(boundedCapacity: 1024);
        var receiving = RunOnThread(() =>
        {
            var buffer = new byte[64 * 1024];
            while (from.Receive(buffer) is > 0 and var length)
            {
                inFlight.Add((Stopwatch.GetTimestamp(), buffer[..length]));
            }
        });
        var sending = RunOnThread(() =>
        {
            foreach (var (received, bytes) in inFlight.GetConsumingEnumerable())
            {
                while ((OneWayDelay - Stopwatch.GetElapsedTime(received)).TotalMicroseconds is >= 1 and var remaining)
                {
                    _ = SleepMicroseconds((uint)remaining);
                }

                // After an error the loop keeps draining the queue, so that the receiving thread can end.
                to.Send(bytes, SocketFlags.None, out _);
            }
        });
        await receiving;
        inFlight.CompleteAdding();
        await sending;
    }

    private static Task RunOnThread(Action action) =>
        Task.Factory.StartNew(
            () =>
            {
                try
                {
                    action();
                }
                catch (Exception e) when (e is SocketException or ObjectDisposedException)
                {
                    // A member is not listening yet or has closed the connection, or the proxy has stopped.
                }
            },
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );

    private static Socket CreateSocket() =>
        new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };

    [LibraryImport("libc", EntryPoint = "usleep")]
    private static partial int SleepMicroseconds(uint microseconds);
}
