using System.Buffers;
using System.IO.Pipelines;
using System.Net.WebSockets;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>
/// Runs a gateway call over a WebSocket. Each client message becomes a line of the request body, and each response line
/// becomes a message. Browsers cannot set headers, so they send the token as subprotocols (<c>Bearer, token</c>) or in
/// the <c>token</c> cookie.
/// </summary>
internal static class WebSocketBridge
{
    private const string Bearer = "Bearer";
    private const int BufferBytes = 16 * 1024;
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(2);

    internal delegate Task Call(
        PipeReader input,
        PipeWriter output,
        string authorization,
        CancellationToken cancellation
    );

    /// <summary>Serves one connection until the call has ended or the client has closed it.</summary>
    internal static async Task RunAsync(HttpContext http, Call call)
    {
        var (authorization, protocol) = Credentials(http);
        using var socket = await http.WebSockets.AcceptWebSocketAsync(protocol);
        using var disconnected = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted);
        var input = new Pipe();
        using var metered = new MeteredBody(input.Reader, http, RequestAccount.Of(http));
        var output = new Pipe();
        var receiving = ReceiveAsync(socket, input.Writer, disconnected);
        var sending = SendAsync(
            socket,
            output.Reader,
            RequestAccount.Of(http),
            disconnected.Token,
            http.RequestAborted
        );
        try
        {
            await call(metered, output.Writer, authorization, disconnected.Token);
        }
        finally
        {
            await output.Writer.CompleteAsync();
            await sending;
            await input.Reader.CompleteAsync();

            // Wait for the client's close frame. Closing the connection earlier could discard messages that the client
            // has not read.
            await Task.WhenAny(receiving, Task.Delay(CloseTimeout, disconnected.Token));
            await disconnected.CancelAsync();
            await receiving;
            await AnswerCloseAsync(socket, http.RequestAborted);
        }
    }

    private static (string Authorization, string? Protocol) Credentials(HttpContext http)
    {
        var authorization = http.Request.Headers.Authorization.ToString();
        var requested = http.WebSockets.WebSocketRequestedProtocols;
        if (requested is [Bearer, var token])
        {
            return ($"{Bearer} {token}", Bearer);
        }

        if (authorization.Length == 0 && http.Request.Cookies["token"] is { Length: > 0 } cookie)
        {
            authorization = $"{Bearer} {cookie}";
        }

        return (authorization, null);
    }

    // A close frame from the client ends the whole call, not only its requests.
    private static async Task ReceiveAsync(WebSocket socket, PipeWriter body, CancellationTokenSource disconnected)
    {
        try
        {
            while (true)
            {
                var received = await socket.ReceiveAsync(body.GetMemory(BufferBytes), disconnected.Token);
                if (received.MessageType == WebSocketMessageType.Close)
                {
                    break;
                }

                body.Advance(received.Count);
                if (received.EndOfMessage)
                {
                    body.Write("\n"u8);
                }

                if ((await body.FlushAsync(disconnected.Token)).IsCompleted)
                {
                    break;
                }
            }
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException or IOException)
        {
            // The client disconnected without a close frame.
        }

        await body.CompleteAsync();
        await disconnected.CancelAsync();
    }

    private static async Task AnswerCloseAsync(WebSocket socket, CancellationToken cancellation)
    {
        if (socket.State != WebSocketState.CloseReceived)
        {
            return;
        }

        try
        {
            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellation);
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException or IOException)
        {
            // The client did not wait for the close frame.
        }
    }

    // The client's close frame does not cancel a send that has begun: that would abort the connection before the server
    // has answered the frame.
    private static async Task SendAsync(
        WebSocket socket,
        PipeReader lines,
        RequestAccount account,
        CancellationToken disconnected,
        CancellationToken aborted
    )
    {
        using var sender = new WebSocketSender(socket, account, aborted);
        try
        {
            while (true)
            {
                var read = await lines.ReadAsync(disconnected);
                disconnected.ThrowIfCancellationRequested();
                lines.AdvanceTo(await sender.SendAsync(read.Buffer, read.IsCompleted), read.Buffer.End);
                if (read.IsCompleted)
                {
                    break;
                }
            }

            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, aborted);
        }
        catch (Exception e) when (e is WebSocketException or OperationCanceledException or IOException)
        {
            // The client has disconnected. The call ends on its next write.
        }

        await lines.CompleteAsync();
    }
}
