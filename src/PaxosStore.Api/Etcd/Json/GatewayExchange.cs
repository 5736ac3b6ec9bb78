using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>
/// The two bodies of a call: reads requests from one pipe and writes replies to another. The pipes belong to an HTTP
/// request or to a WebSocket.
/// </summary>
internal sealed class GatewayExchange(
    HttpContext http,
    PipeReader input,
    PipeWriter output,
    GatewayCall call,
    int maxMessageBytes
)
{
    // JSON is longer than protobuf, but near the limit less than twice as long.
    private readonly JsonValues _values = new(input, 2L * maxMessageBytes);

    private bool _broken;

    internal GatewayCall Call { get; } = call;

    /// <summary>Reads the next request; null at the end of the body.</summary>
    /// <exception cref="JsonShapeException">The request can't be parsed.</exception>
    /// <exception cref="RpcException">The request is too large.</exception>
    /// <exception cref="OperationCanceledException">The client is gone, or the read was cancelled.</exception>
    internal async ValueTask<TRequest?> ReadAsync<TRequest>(CancellationToken cancellation)
        where TRequest : class
    {
        TRequest? message = null;
        try
        {
            var found = await _values.ReadAsync(
                json =>
                {
                    message = Activator.CreateInstance<TRequest>();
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
        catch (IOException e)
        {
            // The body broke off or violates HTTP. The connection can't be used again, because the start of the next
            // request is unknown.
            _broken = true;
            LastRequest();
            http.Abort();
            throw new OperationCanceledException("The request's body broke off.", e);
        }

        var size = ((IMessage)message!).CalculateSize();
        return size <= maxMessageBytes ? message : throw GatewayErrors.TooLarge(size, maxMessageBytes);
    }

    /// <summary>Answers a call that has one reply.</summary>
    internal async Task ReplyAsync(IMessage reply)
    {
        var body = new ArrayBufferWriter<byte>();
        JsonWriter.Write(body, reply);
        await SendAsync(StatusCodes.Status200OK, body);
    }

    /// <summary>Answers a call that failed.</summary>
    internal async Task RefuseAsync(Status status)
    {
        var body = new ArrayBufferWriter<byte>();
        GatewayErrors.WriteCall(body, status);
        await SendAsync(GatewayErrors.HttpCode(status.StatusCode), body);
    }

    /// <summary>Begins a stream of replies, unless it has begun.</summary>
    internal void Begin(int httpCode = StatusCodes.Status200OK)
    {
        if (Begun)
        {
            return;
        }

        Begun = true;
        if (http.Response.HasStarted)
        {
            return;
        }

        http.Response.StatusCode = httpCode;
        http.Response.ContentType = "application/json";
    }

    /// <summary>Whether the stream of replies has begun.</summary>
    internal bool Begun { get; private set; }

    /// <summary>Writes one reply of a stream.</summary>
    internal void Write<TReply>(TReply reply, Action<IBufferWriter<byte>, TReply> write)
    {
        Begin();
        output.Write("{\"result\":"u8);
        write(output, reply);
        output.Write("}\n"u8);
    }

    /// <summary>Ends a failed stream with its error.</summary>
    internal async Task FailAsync(Status status)
    {
        Begin(GatewayErrors.HttpCode(status.StatusCode));
        GatewayErrors.WriteStream(output, status);
        await FlushAsync(Call.CancellationToken);
    }

    /// <summary>
    /// Skips the received bytes of the body that the call has not read. The web server does so itself, but fails when
    /// the client goes away in the meantime.
    /// </summary>
    internal void End()
    {
        while (!_broken && input.TryRead(out var rest))
        {
            input.AdvanceTo(rest.Buffer.End);
            if (rest.IsCompleted)
            {
                return;
            }
        }
    }

    /// <summary>Makes the web server close the connection after this request.</summary>
    internal void LastRequest() => http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();

    /// <summary>Sends what was written. The wait is the back-pressure of a slow client.</summary>
    internal async ValueTask FlushAsync(CancellationToken cancellation)
    {
        var flushed = await output.FlushAsync(cancellation);
        if (flushed.IsCompleted)
        {
            throw new OperationCanceledException("The client reads no more.");
        }
    }

    private async Task SendAsync(int httpCode, ArrayBufferWriter<byte> body)
    {
        if (!http.Response.HasStarted)
        {
            http.Response.StatusCode = httpCode;
            http.Response.ContentType = "application/json";
            http.Response.ContentLength = body.WrittenCount;
        }

        await output.WriteAsync(body.WrittenMemory, Call.CancellationToken);
    }
}
