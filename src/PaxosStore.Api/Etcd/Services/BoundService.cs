using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using PaxosStore.Api.Etcd.Json;
using PaxosStore.Api.Etcd.Metrics;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>A service that the JSON gateway can call.</summary>
internal interface IBoundService
{
    /// <summary>Adds the service's methods to the gateway.</summary>
    void Bind(GatewayMethods gateway);
}

/// <summary>
/// Registers a generated service with marshallers that report a malformed message as a client error. An interceptor
/// cannot do this, because unary requests are parsed before interceptors run.
/// </summary>
internal sealed class BoundService<TService>(
    TService service,
    Action<ServiceBinderBase, TService> bind,
    GrpcMetrics metrics
) : IServiceMethodProvider<BoundService<TService>>, IBoundService
    where TService : class
{
    /// <inheritdoc/>
    public void Bind(GatewayMethods gateway) => bind(gateway, service);

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<BoundService<TService>> context) =>
        bind(new Binder(context, metrics), service);

    private sealed class Binder(ServiceMethodProviderContext<BoundService<TService>> context, GrpcMetrics metrics)
        : ServiceBinderBase
    {
        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method,
            UnaryServerMethod<TRequest, TResponse>? handler
        )
        {
            ArgumentNullException.ThrowIfNull(handler);
            context.AddUnaryMethod(Checked(method), [], (_, request, call) => handler(request, call));
        }

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method,
            ServerStreamingServerMethod<TRequest, TResponse>? handler
        )
        {
            ArgumentNullException.ThrowIfNull(handler);
            context.AddServerStreamingMethod(Checked(method), [], (_, request, writer, call) =>
                handler(request, GrpcMessages.Releasing(writer), call)
            );
        }

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method,
            DuplexStreamingServerMethod<TRequest, TResponse>? handler
        )
        {
            ArgumentNullException.ThrowIfNull(handler);
            context.AddDuplexStreamingMethod(Checked(method), [], (_, reader, writer, call) =>
                handler(reader, GrpcMessages.Releasing(writer), call)
            );
        }

        private Method<TRequest, TResponse> Checked<TRequest, TResponse>(Method<TRequest, TResponse> method)
            where TRequest : class
            where TResponse : class
        {
            var requests = method.RequestMarshaller;
            var replies = method.ResponseMarshaller;
            return new Method<TRequest, TResponse>(
                method.Type,
                method.ServiceName,
                method.Name,
                Marshallers.Create(requests.ContextualSerializer, context => Parse(requests, context)),
                Marshallers.Create(Write, replies.ContextualDeserializer)
            );
        }

        private TRequest Parse<TRequest>(Marshaller<TRequest> marshaller, DeserializationContext context)
        {
            metrics.BytesReceived.Add(context.PayloadLength);
            GrpcMessages.ChargeRequest(context, static () =>
                ((IMessage)Activator.CreateInstance<TRequest>()!).Descriptor
            );
            try
            {
                return marshaller.ContextualDeserializer(context);
            }
            catch (InvalidProtocolBufferException)
            {
                throw EtcdErrors.BadMessage;
            }
        }

        // Serializes the reply as the generated code does, and counts the bytes.
        private void Write<TResponse>(TResponse reply, SerializationContext context)
        {
            var message = (IMessage)reply!;
            var size = message.CalculateSize();
            GrpcMessages.ChargeReply(size);
            metrics.BytesSent.Add(size);
            context.SetPayloadLength(size);
            message.WriteTo(context.GetBufferWriter());
            context.Complete();
            RequestAccount.Current?.EndRead();
        }
    }
}
