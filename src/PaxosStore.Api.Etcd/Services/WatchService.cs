using System.Buffers;
using System.Diagnostics.Metrics;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Api.Etcd.Watching;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>
/// Implements etcd's Watch service. The method is bound manually because its replies are <see cref="WatchFrame"/>s, not
/// generated messages.
/// </summary>
internal sealed class WatchService(
    IKvStore store,
    ReplyHeaders headers,
    IOptions<EtcdApiOptions> options,
    StreamCancellation streams,
    GrpcMessages messages,
    IMeterFactory meters,
    TimeProvider time
)
{
    private const int FlushBytes = 64 * 1024;

    private readonly WatchMetrics _metrics = new(meters);

    public void Bind(EtcdMethods methods) =>
        methods.AddDuplex(
            EtcdMethods.Describe<WatchRequest, WatchFrame>(MethodType.DuplexStreaming, "etcdserverpb.Watch", "Watch"),
            WatchAsync,
            Write,
            WriteJson
        );

    private async Task WatchAsync(
        IAsyncStreamReader<WatchRequest> reader,
        IServerStreamWriter<WatchFrame> writer,
        StreamFlush flush,
        EtcdCall context
    )
    {
        context.ReportIncarnation(store);
        using var end = streams.Begin(context);
        var sink = new FrameSink(writer, flush, FlushBytes, context.Store(), context.IsJson);
        try
        {
            var stream = new WatchStream(store, context.Store(), headers, options.Value, sink, _metrics);
            await stream.RunAsync(reader, time, end);
        }
        catch (RpcException e) when (e.Status.Detail == EtcdErrors.FromStore(KvErrorCode.Overloaded).Status.Detail)
        {
            // Clients resume their watches only after the code Unavailable.
            throw new RpcException(new Status(StatusCode.Unavailable, e.Status.Detail));
        }
        catch (OperationCanceledException) when (end.Reason() is null)
        {
            throw EtcdErrors.WatchCanceled;
        }
    }

    private void Write(WatchFrame frame, SerializationContext context)
    {
        var size = WatchFrameWriter.GetSize(frame);
        messages.ChargeReply(size);
        context.SetPayloadLength(size);
        WatchFrameWriter.Write(frame, size, context.GetBufferWriter());
        context.Complete();
    }

    // The JSON writer needs a generated message, so parse one from the frame's bytes.
    private static void WriteJson(IBufferWriter<byte> to, WatchFrame frame)
    {
        var size = WatchFrameWriter.GetSize(frame);
        var bytes = new ArrayBufferWriter<byte>(size);
        WatchFrameWriter.Write(frame, size, bytes);
        JsonWriter.Write(to, WatchResponse.Parser.ParseFrom(bytes.WrittenSpan));
    }
}
