using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api;

/// <summary>Sends a reply to the client of an HTTP request, at that client's pace.</summary>
/// <param name="http">The request.</param>
/// <param name="output">The body of the response, or the messages of a WebSocket.</param>
/// <param name="account">The account that pays for the buffer.</param>
/// <param name="cancellation">Signals that the client has left.</param>
internal sealed class HttpReplyStream(
    HttpContext http,
    PipeWriter output,
    RequestAccount account,
    CancellationToken cancellation
) : ReplyStream(account, cancellation)
{
    // The size of one write. Kestrel copies the bytes into a buffer that no memory limit counts, so keep it small.
    private const int WriteBytes = 64 << 10;

    private const int Http2Cancel = 8;

    protected override async ValueTask SendAsync(ReadOnlyMemory<byte> piece, bool isLast, bool announcesLength)
    {
        if (!http.Response.HasStarted)
        {
            if (announcesLength)
            {
                http.Response.ContentLength = piece.Length;
            }

            await http.Response.StartAsync(Cancellation);
        }

        HasStarted = true;
        Account.Memory.BeginSending();
        for (var offset = 0; offset < piece.Length; offset += WriteBytes)
        {
            BlockPool.Write(output, piece.Span.Slice(offset, Math.Min(WriteBytes, piece.Length - offset)));

            // Flush only a reply that is large enough to be charged. A small one stays in the buffer, so that it leaves
            // in one packet with its headers and trailers.
            if (Account.Memory.IsSending)
            {
                var flush = output.FlushAsync(Cancellation).AsTask();
                await WaitForClientAsync(flush, Account.Connection, http.Abort, Cancellation);
                if ((await flush).IsCompleted)
                {
                    throw new ConnectionAbortedException("The client has left.");
                }
            }
        }
    }

    protected override void BreakOff()
    {
        // Reset the stream with CANCEL. Abort alone sends another HTTP/2 error code, and a gRPC client whose deadline
        // has passed would report an internal error. Never do so after a write: etcd's Go client would repeat it.
        if (Cancellation.IsCancellationRequested && !Account.Outcome.HasWritten)
        {
            http.Features.Get<IHttpResetFeature>()?.Reset(Http2Cancel);
        }

        http.Abort();
    }
}
