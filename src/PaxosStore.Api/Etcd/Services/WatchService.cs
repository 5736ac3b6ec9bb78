using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Callers;
using PaxosStore.Api.Etcd.Json;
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
) : IBoundService
{
    private const int FlushBytes = 64 * 1024;

    private readonly WatcherCount _watchers = new(meters);

    private Method<WatchRequest, WatchFrame> Method =>
        new(
            MethodType.DuplexStreaming,
            "etcdserverpb.Watch",
            "Watch",
            Marshallers.Create((_, _) => throw new NotSupportedException(), Read),
            Marshallers.Create<WatchFrame>(Write, _ => throw new NotSupportedException())
        );

    /// <inheritdoc/>
    public void Bind(GatewayMethods gateway) =>
        gateway.AddDuplex<WatchRequest, WatchFrame>(Method, () => new WatchRequest(), WatchAsync, WriteJson);

    private async Task WatchAsync(
        IAsyncStreamReader<WatchRequest> reader,
        IServerStreamWriter<WatchFrame> writer,
        StreamFlush flush,
        ServerCallContext context
    )
    {
        context.ReportIncarnation(store);
        using var end = streams.Begin(context);
        var sink = new FrameSink(writer, flush, FlushBytes, context.Store(), isJson: context is GatewayCall);
        try
        {
            var stream = new WatchStream(store, context.Store(), headers, options.Value, sink, _watchers);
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

    private WatchRequest Read(DeserializationContext context)
    {
        messages.ChargeRequest(context, static () => WatchRequest.Descriptor);
        try
        {
            return WatchRequest.Parser.ParseFrom(context.PayloadAsReadOnlySequence());
        }
        catch (InvalidProtocolBufferException)
        {
            throw EtcdErrors.BadMessage;
        }
    }

    private void Write(WatchFrame frame, SerializationContext context)
    {
        var size = WatchFrameWriter.GetSize(frame);
        messages.ChargeReply(size);
        context.SetPayloadLength(size);
        WatchFrameWriter.Write(frame, context.GetBufferWriter());
        context.Complete();
    }

    // The JSON writer needs a generated message, so parse one from the frame's bytes.
    private static void WriteJson(IBufferWriter<byte> to, WatchFrame frame)
    {
        var bytes = new ArrayBufferWriter<byte>(WatchFrameWriter.GetSize(frame));
        WatchFrameWriter.Write(frame, bytes);
        JsonWriter.Write(to, WatchResponse.Parser.ParseFrom(bytes.WrittenSpan));
    }

    /// <summary>Registers the method with the gRPC server.</summary>
    [SuppressMessage("Performance", "CA1812", Justification = "Created by the service container.")]
    internal sealed class Binding(WatchService watch) : IServiceMethodProvider<WatchService>
    {
        public void OnServiceMethodDiscovery(ServiceMethodProviderContext<WatchService> context) =>
            context.AddDuplexStreamingMethod(watch.Method, [], (service, reader, writer, call) =>
            {
                var body = call.GetHttpContext().Response.BodyWriter;
                return service.WatchAsync(
                    reader,
                    writer,
                    async cancellation => await body.FlushAsync(cancellation),
                    call
                );
            });
    }
}
