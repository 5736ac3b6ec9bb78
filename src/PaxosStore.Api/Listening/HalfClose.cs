using System.Diagnostics;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace PaxosStore.Api;

/// <summary>
/// Lets an HTTP/1 client close its sending side after its request, as <c>nc</c> does. The web server takes that for the
/// end of the connection, and drops the answer. TCP does not tell such a client from one that has left, whose blocking
/// query or wait for a lock must end. So the web server hears of the close later, but only if it came with the request.
/// </summary>
internal static class HalfClose
{
    private static readonly TimeSpan MaxGapAfterRequest = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MaxAnswerTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Serves a connection whose <see cref="BaseConnectionContext.ConnectionClosed"/> may come late.</summary>
    public static async Task ServeAsync(ConnectionContext connection, RepairedTransport input, ConnectionDelegate next)
    {
        using var delayed = new CancellationTokenSource();
        var closed = connection.ConnectionClosed;
        connection.ConnectionClosed = delayed.Token;
        var serving = next(connection);
        await serving.WaitAsync(closed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        var closedAt = Stopwatch.GetTimestamp();
        var mayAnswer = true;
        while (mayAnswer && !serving.IsCompleted && !connection.IsBroken())
        {
            // Wait first, because the close can be reported before the request in front of it has been read.
            await Task.WhenAny(serving, Task.Delay(CheckInterval, CancellationToken.None));
            mayAnswer =
                Stopwatch.GetElapsedTime(input.ReceivedAt ?? closedAt, closedAt) < MaxGapAfterRequest
                && Stopwatch.GetElapsedTime(closedAt) < MaxAnswerTime;
        }

        await delayed.CancelAsync();
        connection.ConnectionClosed = closed;
        await serving;
    }

    /// <summary>Returns whether the client has reset the connection, or the server has aborted it.</summary>
    public static bool IsBroken(this ConnectionContext connection)
    {
        try
        {
            return connection.Features.Get<IConnectionSocketFeature>()?.Socket.Poll(0, SelectMode.SelectError) == true;
        }
        catch (ObjectDisposedException)
        {
            return true;
        }
    }
}
