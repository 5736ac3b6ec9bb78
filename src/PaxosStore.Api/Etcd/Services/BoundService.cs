using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using PaxosStore.Api.Etcd.Json;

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
    GrpcMessages messages
) : IServiceMethodProvider<BoundService<TService>>, IBoundService
    where TService : class
{
    /// <inheritdoc/>
    public void Bind(GatewayMethods gateway) => bind(gateway, service);

    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<BoundService<TService>> context) =>
        bind(new Binder(context, messages), service);

    private sealed class Binder(ServiceMethodProviderContext<BoundService<TService>> context, GrpcMessages messages)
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
            var create = EmptyPayload.FactoryOf(requests);
            Func<MessageDescriptor> getType = () => ((IMessage)create()).Descriptor;
            return new Method<TRequest, TResponse>(
                method.Type,
                method.ServiceName,
                method.Name,
                Marshallers.Create(requests.ContextualSerializer, context => Parse(requests, getType, context)),
                Marshallers.Create(Write, replies.ContextualDeserializer)
            );
        }

        private TRequest Parse<TRequest>(
            Marshaller<TRequest> marshaller,
            Func<MessageDescriptor> getType,
            DeserializationContext context
        )
        {
            messages.ChargeRequest(context, getType);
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
            messages.ChargeReply(size);
            context.SetPayloadLength(size);
            message.WriteTo(context.GetBufferWriter());
            context.Complete();
            GrpcMessages.EndRead();
        }
    }
}
