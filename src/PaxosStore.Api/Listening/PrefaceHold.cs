using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Delays the answer to a new HTTP/2 connection while the member has no state, and briefly while it is out of service.
/// gRPC's balancers then skip the member, as they skip a starting etcd. A client that sends a request without that
/// answer, as .NET does, is served at once.
/// </summary>
internal static class PrefaceHold
{
    // RFC 9113, sections 3.4 and 4.1.
    private const int PrefaceBytes = 24;
    private const int FrameHeaderBytes = 9;
    private const byte HeadersType = 1;

    // A client that waits for the server's answer has sent only its preface and settings. More bytes than this count as
    // a request.
    private const int MaxWaitingBytes = 512;

    /// <summary>Returns the wait for a new connection, or null if the member answers it at once.</summary>
    public static Func<CancellationToken, Task>? Find(ConnectionContext connection)
    {
        if (connection.Features.Get<StartupGate>() is { IsOpen: false } gate)
        {
            return gate.WaitUntilOpenAsync;
        }

        return connection.Features.Get<OutageMonitor>() is { } outages && outages.Refuses(acceptsStale: false)
            ? outages.HoldConnectionAsync
            : null;
    }

    /// <summary>Waits for the end of the hold or the client's first request. Consumes no input.</summary>
    public static async Task WaitAsync(ConnectionContext connection, Func<CancellationToken, Task> hold)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(connection.ConnectionClosed);
        var input = connection.Transport.Input;
        var release = ReleaseAsync(hold, input, end.Token);
        try
        {
            for (var isWaiting = true; isWaiting; )
            {
                var read = await input.ReadAsync(CancellationToken.None);
                isWaiting = !read.IsCanceled && !read.IsCompleted && !HasRequest(read.Buffer);
                input.AdvanceTo(read.Buffer.Start, isWaiting ? read.Buffer.End : read.Buffer.Start);
            }
        }
        catch (Exception e) when (e is IOException or ConnectionAbortedException)
        {
            // The web server's first read fails in the same way, and ends the connection.
        }
        finally
        {
            await end.CancelAsync();
            await release;
        }
    }

    private static async Task ReleaseAsync(Func<CancellationToken, Task> hold, PipeReader input, CancellationToken end)
    {
        try
        {
            await hold(end);
        }
        catch (KvException)
        {
            // The client's first request gets this error.
        }
        catch (OperationCanceledException)
        {
            return;
        }

        input.CancelPendingRead();
    }

    private static bool HasRequest(in ReadOnlySequence<byte> received)
    {
        if (received.Length > MaxWaitingBytes)
        {
            return true;
        }

        var bytes = received.ToArray();
        for (var at = PrefaceBytes; at + FrameHeaderBytes <= bytes.Length; )
        {
            if (bytes[at + 3] == HeadersType)
            {
                return true;
            }

            at += FrameHeaderBytes + ((bytes[at] << 16) | (bytes[at + 1] << 8) | bytes[at + 2]);
        }

        return false;
    }
}
