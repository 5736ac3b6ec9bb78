using System.Buffers;
using Google.Protobuf;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Json;
using PaxosStore.Api.Etcd.Metrics;
using PaxosStore.Api.Etcd.Translation;

namespace PaxosStore.Api.Etcd.Routing;

/// <summary>Adds the methods of one service to the table.</summary>
internal delegate void ServiceBinding(EtcdMethods methods);

/// <summary>
/// The table of all methods, for gRPC, the JSON gateway and the <see cref="DirectServer"/>. Each of them runs through
/// the <see cref="CallPath"/>. grpc-dotnet carries the streams of gRPC. It can't carry the unary calls, because it
/// needs a whole reply in memory.
/// </summary>
internal sealed class EtcdMethods : ServiceBinderBase, IServiceMethodProvider<EtcdMethods>
{
    private readonly CallPath _path;
    private readonly GrpcMetrics _metrics;
    private readonly GrpcMessages _messages;
    private readonly List<Action<ServiceMethodProviderContext<EtcdMethods>>> _streams = [];

    public EtcdMethods(IEnumerable<ServiceBinding> services, CallPath path, GrpcMetrics metrics, GrpcMessages messages)
    {
        _path = path;
        _metrics = metrics;
        _messages = messages;
        foreach (var bind in services)
        {
            bind(this);
        }
    }

    public List<UnaryMethod> Unary { get; } = [];

    /// <summary>Gets the JSON form of each method, by its full name.</summary>
    public Dictionary<string, GatewayMethod> Gateway { get; } = [];

    /// <summary>Gets the streaming methods for a client in this process, by their full names.</summary>
    public Dictionary<string, DirectStreamMethod> DirectStreams { get; } = [];

    /// <summary>Describes a method whose service binds itself, and not by generated code.</summary>
    public static Method<TRequest, TResponse> Describe<TRequest, TResponse>(
        MethodType type,
        string service,
        string name
    )
        where TRequest : IMessage<TRequest>, new()
    {
        var parser = new MessageParser<TRequest>(() => new TRequest());
        var requests = Marshallers.Create(
            (_, _) => throw new NotSupportedException(),
            context => parser.ParseFrom(context.PayloadAsReadOnlySequence())
        );
        return new(type, service, name, requests, ForReplies<TResponse>((_, _) => throw new NotSupportedException()));
    }

    /// <summary>Adds a unary method whose reply may hold any number of records.</summary>
    public void AddUnary<TRequest>(
        string service,
        string name,
        Func<TRequest, ServerCallContext, ValueTask<EtcdReply>> handler
    )
        where TRequest : IMessage<TRequest>, new() =>
        Add(
            new UnaryMethod(Describe<TRequest, EtcdReply>(MethodType.Unary, service, name), _metrics)
            {
                CreateRequest = () => new TRequest(),
                Handler = (request, call) => handler((TRequest)request, call),
            }
        );

    /// <inheritdoc/>
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler
    )
    {
        ArgumentNullException.ThrowIfNull(handler);
        var create = Payload.FactoryOf(method.RequestMarshaller);
        Add(
            new UnaryMethod(method, _metrics)
            {
                CreateRequest = () => (IMessage)create(),
                Handler = async (request, call) => new EtcdReply((IMessage)await handler((TRequest)request, call)),
            }
        );
    }

    /// <inheritdoc/>
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler
    )
    {
        ArgumentNullException.ThrowIfNull(handler);
        var known = new EtcdMethod(method, _metrics);
        Gateway.Add(method.FullName, GatewayStreams.ForReplies(method, ServeAsync));
        var charged = Charged(method, _messages.Write);
        DirectStreams.Add(method.FullName, async stream =>
        {
            var requests = stream.ReadWith(charged.RequestMarshaller);
            await requests.MoveNext(stream.CancellationToken);
            await ServeAsync(requests.Current, stream.WriteWith(charged.ResponseMarshaller), stream);
        });
        _streams.Add(grpc => grpc.AddServerStreamingMethod(charged, [], (_, request, replies, context) =>
            {
                var call = new GrpcStreamCall(context);
                return ServeAsync(request, GrpcMessages.Releasing(replies, call), call);
            }));

        Task ServeAsync(TRequest request, IServerStreamWriter<TResponse> replies, EtcdCall call) =>
            _path.ServeStreamAsync(known, (IMessage)request, call, () => handler(request, replies, call));
    }

    /// <inheritdoc/>
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler
    )
    {
        ArgumentNullException.ThrowIfNull(handler);
        AddDuplex(
            method,
            (requests, replies, _, call) => handler(requests, replies, call),
            _messages.Write,
            (to, reply) => JsonWriter.Write(to, (IMessage)reply)
        );
    }

    /// <summary>Adds a duplex method with its own serializers.</summary>
    public void AddDuplex<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        DuplexHandler<TRequest, TResponse> handler,
        Action<TResponse, SerializationContext> write,
        Action<IBufferWriter<byte>, TResponse> writeJson
    )
        where TRequest : class
        where TResponse : class
    {
        var known = new EtcdMethod(method, _metrics);
        DuplexHandler<TRequest, TResponse> serve = (requests, replies, flush, call) =>
            _path.ServeStreamAsync(known, request: null, call, () => handler(requests, replies, flush, call));
        Gateway.Add(method.FullName, GatewayStreams.ForDuplex(method, serve, writeJson));
        var charged = Charged(method, write);
        DirectStreams.Add(method.FullName, stream =>
            serve(
                stream.ReadWith(charged.RequestMarshaller),
                stream.WriteWith(charged.ResponseMarshaller),
                stream.FlushAsync,
                stream
            )
        );
        _streams.Add(grpc => grpc.AddDuplexStreamingMethod(charged, [], (_, requests, replies, context) =>
            {
                var call = new GrpcStreamCall(context);
                return serve(requests, GrpcMessages.Releasing(replies, call), call.FlushAsync, call);
            }));
    }

    /// <inheritdoc/>
    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<EtcdMethods> context) =>
        _streams.ForEach(add => add(context));

    private static Marshaller<T> ForReplies<T>(Action<T, SerializationContext> write) =>
        Marshallers.Create(write, _ => throw new NotSupportedException());

    private void Add(UnaryMethod method)
    {
        Unary.Add(method);
        Gateway.Add(method.FullName, exchange => _path.ServeAsync(method, exchange));
    }

    private Method<TRequest, TResponse> Charged<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        Action<TResponse, SerializationContext> write
    ) =>
        new(
            method.Type,
            method.ServiceName,
            method.Name,
            _messages.Charged(method.RequestMarshaller),
            ForReplies(write)
        );
}
