using System.Buffers;
using System.IO.Pipelines;
using System.Text.Unicode;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>Reads the requests and writes the replies of one gateway call, over HTTP or a WebSocket.</summary>
internal sealed class GatewayExchange(
    HttpContext http,
    PipeReader input,
    PipeWriter output,
    GatewayCall call,
    int maxMessageBytes
) : IUnaryExchange
{
    // The size line of an HTTP chunk: eight hexadecimal digits and CRLF.
    private const int ChunkHeadBytes = 10;

    // A message near the size limit is less than twice as large in JSON as in protobuf.
    private readonly JsonValueSplitter _values = new(input, 2L * maxMessageBytes);

    private readonly RequestAccount _account = RequestAccount.Of(http);
    private readonly ReplyBuffer _reply = new(RequestAccount.Of(http));

    private bool _isBroken;
    private bool _writesChunks;

    public EtcdCall Call { get; } = call;

    /// <summary>Reads the next request; null at the end of the body.</summary>
    /// <exception cref="JsonShapeException">The request can't be parsed.</exception>
    /// <exception cref="RpcException">The request is too large.</exception>
    /// <exception cref="OperationCanceledException">The client disconnected, or the read was cancelled.</exception>
    internal async ValueTask<TRequest?> ReadAsync<TRequest>(Func<TRequest> create, CancellationToken cancellation)
        where TRequest : class
    {
        TRequest? message = null;
        try
        {
            var found = await _values.ReadAsync(
                json =>
                {
                    _account.Memory.ChargeInput(DecodingCost.OfJson(json));
                    message = create();
                    JsonReader.Read(json, (IMessage)message);
                },
                cancellation
            );
            if (!found)
            {
                return null;
            }
        }
        catch (JsonTooLargeException e)
        {
            throw GatewayErrors.TooLarge(e.Bytes, maxMessageBytes);
        }
        catch (KvException e)
        {
            throw EtcdErrors.FromStore(e);
        }
        catch (IOException e)
        {
            // The body is truncated or is invalid HTTP. The connection cannot be reused, because the start of the next
            // request is unknown.
            _isBroken = true;
            CloseAfterResponse();
            http.Abort();
            throw new OperationCanceledException("The request body is incomplete.", e);
        }

        var size = ((IMessage)message!).CalculateSize();
        return size <= maxMessageBytes ? message : throw GatewayErrors.TooLarge(size, maxMessageBytes);
    }

    public async ValueTask<IMessage> ReadRequestAsync(UnaryMethod method) =>
        await ReadAsync(method.CreateRequest, Call.CancellationToken) ?? method.CreateRequest();

    public ReplyStream OpenReply() => new HttpReplyStream(http, output, _account, Call.CancellationToken);

    public ValueTask WriteAsync(EtcdReply reply, ReplyStream output)
    {
        if (!http.Response.HasStarted)
        {
            http.Response.ContentType = "application/json";
        }

        output.Values = reply.Values;
        return reply.WriteJsonAsync(output);
    }

    /// <summary>Returns whether the client must get a closed connection in place of this error.</summary>
    /// <remarks>
    /// The gateway's clients move to another member only if the connection fails or hangs, as it does when an etcd
    /// can't serve. Patroni takes a status 503 for trouble of the whole cluster. It would ask the same member again for
    /// ten seconds, and then demote its primary. But a write that may have happened gets its error, as in etcd, because
    /// curl repeats any request whose reused connection closes without a reply.
    /// </remarks>
    internal bool MustHangUp(RpcException error) =>
        error.HasCode(KvErrorCode.OutOfService) && !error.ForbidsRetry() && !HasStarted && !http.Response.HasStarted;

    /// <summary>Sends an error response.</summary>
    internal Task RefuseAsync(Status status)
    {
        _account.Memory.EndRead();
        var body = new ReplyBuffer(account: null);
        GatewayErrors.WriteCall(body, status);
        return SendAsync(GatewayErrors.ToHttpCode(status.StatusCode), body);
    }

    /// <summary>Starts the response stream if it has not started yet.</summary>
    internal void Begin(int httpCode = StatusCodes.Status200OK)
    {
        if (HasStarted)
        {
            return;
        }

        HasStarted = true;
        if (http.Response.HasStarted)
        {
            return;
        }

        http.Response.StatusCode = httpCode;
        http.Response.ContentType = "application/json";

        // Without this header, nginx holds back the events of a watch.
        http.Response.Headers["X-Accel-Buffering"] = "no";

        // Clients such as etcd3gw parse each chunk as one message. With this header, Kestrel leaves the framing to us.
        _writesChunks = HttpProtocol.IsHttp11(http.Request.Protocol);
        if (_writesChunks)
        {
            http.Response.Headers.TransferEncoding = "chunked";
        }
    }

    /// <summary>Ends the body of a stream whose messages have all been sent.</summary>
    internal async Task FinishAsync()
    {
        if (_writesChunks)
        {
            output.Write("0\r\n\r\n"u8);
            await output.FlushAsync(Call.CancellationToken);
        }
    }

    /// <summary>Gets whether the response stream has started.</summary>
    internal bool HasStarted { get; private set; }

    /// <summary>Writes one reply of a stream.</summary>
    internal void Write<TReply>(TReply reply, Action<IBufferWriter<byte>, TReply> write)
    {
        Begin();
        Buffer(reply, (to, reply) =>
        {
            var start = BeginMessage(to);
            to.Write("{\"result\":"u8);
            write(to, reply);
            to.Write("}"u8);
            EndMessage(to, start);
        });
    }

    /// <summary>Ends a failed stream with its error.</summary>
    internal async Task FailAsync(Status status)
    {
        Begin(GatewayErrors.ToHttpCode(status.StatusCode));
        if (_reply.Length > 0)
        {
            await FlushAsync(Call.CancellationToken);
        }

        var error = new ReplyBuffer(account: null);
        var start = BeginMessage(error);
        GatewayErrors.WriteStream(error, status);
        EndMessage(error, start);
        await error.SendAsync(output, Call.CancellationToken);
    }

    /// <summary>
    /// Drains the unread bytes of the request body. Kestrel would also drain them, but it fails if the client
    /// disconnects during that step.
    /// </summary>
    internal void End()
    {
        while (!_isBroken && input.TryRead(out var rest))
        {
            input.AdvanceTo(rest.Buffer.End);
            if (rest.IsCompleted)
            {
                return;
            }
        }
    }

    /// <summary>Makes the web server close the connection after this request.</summary>
    internal void CloseAfterResponse() => http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();

    /// <summary>Flushes the output. Waits if the client reads slowly, which applies backpressure.</summary>
    internal ValueTask FlushAsync(CancellationToken cancellation) =>
        new(Call.WaitForWriteAsync(SendRepliesAsync(), cancellation));

    private async Task SendRepliesAsync()
    {
        if (!await _reply.SendAsync(output, Call.CancellationToken))
        {
            throw new OperationCanceledException("The client has stopped reading.");
        }
    }

    /// <summary>Reserves the head of a message's chunk, whose size is known only at its end.</summary>
    private (Memory<byte> Head, long Offset) BeginMessage(ReplyBuffer to)
    {
        var head = _writesChunks ? to.GetMemory(ChunkHeadBytes)[..ChunkHeadBytes] : default;
        to.Advance(head.Length);
        return (head, to.Length);
    }

    private void EndMessage(ReplyBuffer to, (Memory<byte> Head, long Offset) start)
    {
        to.Write("\n"u8);
        if (_writesChunks)
        {
            Utf8.TryWrite(start.Head.Span, $"{to.Length - start.Offset:x8}\r\n", out _);
            to.Write("\r\n"u8);
        }
    }

    /// <summary>A failure discards the earlier unsent replies too, because the call ends with it.</summary>
    private void Buffer<TReply>(TReply reply, Action<ReplyBuffer, TReply> write)
    {
        try
        {
            write(_reply, reply);
        }
        catch (Exception e) when (e is KvException or RpcException)
        {
            _reply.Discard();
            throw e as RpcException ?? EtcdErrors.FromStore((KvException)e);
        }
    }

    private async Task SendAsync(int httpCode, ReplyBuffer body)
    {
        if (!http.Response.HasStarted)
        {
            http.Response.StatusCode = httpCode;
            http.Response.ContentType = "application/json";
            http.Response.ContentLength = body.Length;
        }

        await body.SendAsync(output, Call.CancellationToken);
    }
}
