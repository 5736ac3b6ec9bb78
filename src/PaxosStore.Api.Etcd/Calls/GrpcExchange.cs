using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using System.IO.Pipelines;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The framing of one unary call, as "gRPC over HTTP2" specifies it.</summary>
internal sealed class GrpcExchange(string name, HttpContext http, GrpcMessages messages, CancellationToken cancellation)
    : HttpCallContext(name, http, cancellation),
        IUnaryExchange
{
    // Each gRPC message starts with a compression flag of one byte and a length of four.
    private const int PrefixBytes = 5;

    // Timers count on a coarse clock, and fire up to one of its ticks early: 16 ms on Windows.
    private static readonly TimeSpan TimerMargin = TimeSpan.FromMilliseconds(50);

    public EtcdCall Call => this;

    /// <summary>The token ends either with the client or with the deadline, so no clock is needed.</summary>
    protected override DateTime DeadlineCore =>
        CancellationToken.IsCancellationRequested && !Http.RequestAborted.IsCancellationRequested
            ? DateTime.MinValue
            : DateTime.MaxValue;

    /// <summary>Passes an HTTP request to the <see cref="CallPath"/>, and ends it with its status.</summary>
    public static async Task ServeAsync(HttpContext http, UnaryMethod method, CallPath path, GrpcMessages messages)
    {
        if (GrpcHeaders.RefuseOtherProtocols(http))
        {
            return;
        }

        using var deadline = StartDeadline(http);
        using var onAborted = deadline is null
            ? default
            : http.RequestAborted.UnsafeRegister(static end => ((CancellationTokenSource)end!).Cancel(), deadline);
        var exchange = new GrpcExchange(method.FullName, http, messages, deadline?.Token ?? http.RequestAborted);
        try
        {
            await path.ServeAsync(method, exchange);
            http.Features.GetRequiredFeature<IHttpResponseTrailersFeature>().Trailers.GrpcStatus = "0";
        }
        catch (RpcException e)
        {
            GrpcHeaders.SetError(http.Response, e.Status, exchange.ResponseTrailers.Concat(e.Trailers));
        }
        catch (OperationCanceledException) when (!http.Response.HasStarted && exchange.Deadline == DateTime.MinValue)
        {
            var error = RetryGuard.Protect(EtcdErrors.DeadlineExceeded, method, exchange);
            GrpcHeaders.SetError(http.Response, error.Status, error.Trailers);
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            // The client has left, or has received part of a message. gRPC cannot send a status after that, so abort.
            http.Abort();
        }
    }

    public async ValueTask<IMessage> ReadRequestAsync(UnaryMethod method)
    {
        var input = Http.Request.BodyReader;
        while (true)
        {
            var read = await input.ReadAsync(CancellationToken);
            var consumed = read.Buffer.End;
            try
            {
                if (FindMessage(read) is { } message)
                {
                    return messages.Parse(message, method.CreateRequest(), Account);
                }

                consumed = read.Buffer.Start;
            }
            finally
            {
                input.AdvanceTo(consumed, read.Buffer.End);
            }
        }
    }

    public ReplyStream OpenReply() => new HttpReplyStream(Http, Http.Response.BodyWriter, Account, CancellationToken);

    public ValueTask WriteAsync(EtcdReply reply, ReplyStream output)
    {
        var length = messages.Measure(reply, Account);
        var prefix = output.GetSpan(PrefixBytes + Math.Min(length, ReplyStream.PieceBytes));
        prefix[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(prefix[1..], length);
        output.Advance(PrefixBytes);
        output.Values = reply.Values;
        return reply.WriteAsync(output);
    }

    /// <summary>Returns a source that ends after the client's deadline, or null if the call has none.</summary>
    /// <remarks>
    /// The client ends its call at the deadline, so this timer only frees the calls of clients that have vanished. It
    /// must not come first, because libraries repeat a call that fails while they still have time. So it allows for a
    /// coarse timer, and for a clock that runs a tenth faster than the client's.
    /// </remarks>
    private static CancellationTokenSource? StartDeadline(HttpContext http)
    {
        if (GrpcHeaders.ReadTimeout(http.Request) is not { } timeout)
        {
            return null;
        }

        // Go's gRPC sends a timeout of zero if the deadline has passed already. Such a call must not begin.
        var delay = timeout == TimeSpan.Zero ? TimeSpan.Zero : timeout + (timeout / 9) + TimerMargin;
        return new CancellationTokenSource(delay, RequestAccount.Of(http).Connection.Time);
    }

    /// <summary>Returns the message once the body has ended. An oversized one fails with its first bytes.</summary>
    private ReadOnlySequence<byte>? FindMessage(in ReadResult read)
    {
        var body = new SequenceReader<byte>(read.Buffer);
        if (!body.TryRead(out var isCompressed) || !body.TryReadBigEndian(out int length))
        {
            return read.IsCompleted ? throw EtcdErrors.NotOneMessage : null;
        }

        if (isCompressed > 1)
        {
            throw EtcdErrors.BadFrame;
        }

        if ((uint)length > messages.MaxReceiveBytes)
        {
            throw EtcdErrors.ReceivedTooMuch;
        }

        if (body.Remaining > length || (read.IsCompleted && body.Remaining < length))
        {
            throw EtcdErrors.NotOneMessage;
        }

        return !read.IsCompleted ? null
            : isCompressed == 1 ? Decompress(body.UnreadSequence)
            : body.UnreadSequence;
    }

    private ReadOnlySequence<byte> Decompress(in ReadOnlySequence<byte> message)
    {
        using var source = OpenDecompressor(PipeReader.Create(message).AsStream());
        var plain = new ArrayBufferWriter<byte>();
        try
        {
            while (source.Read(plain.GetSpan()) is > 0 and var count)
            {
                plain.Advance(count);
                if (plain.WrittenCount > messages.MaxReceiveBytes)
                {
                    throw EtcdErrors.ReceivedTooMuch;
                }

                // The next read may double the buffer.
                if (!Account.Memory.TryChargeInput((long)MemoryFactors.PerBufferedByte * plain.Capacity))
                {
                    throw EtcdErrors.FromStore(KvErrorCode.Overloaded);
                }
            }
        }
        catch (InvalidDataException)
        {
            throw EtcdErrors.BadMessage;
        }

        return new ReadOnlySequence<byte>(plain.WrittenMemory);
    }

    private Stream OpenDecompressor(Stream compressed) =>
        Http.Request.Headers.GrpcEncoding.ToString() switch
        {
            "gzip" => new GZipStream(compressed, CompressionMode.Decompress),
            "deflate" => new ZLibStream(compressed, CompressionMode.Decompress),
            "" or "identity" => throw EtcdErrors.BadFrame,
            _ => throw EtcdErrors.UnknownCompression,
        };
}
