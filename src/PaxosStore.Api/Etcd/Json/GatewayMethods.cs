using System.Buffers;
using Google.Protobuf;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Services;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>Handles one JSON call to a gRPC method.</summary>
internal delegate Task GatewayMethod(GatewayExchange exchange);

/// <summary>Flushes a response stream.</summary>
internal delegate ValueTask StreamFlush(CancellationToken cancellation);

/// <summary>
/// Exposes the methods of all bound services to the JSON gateway. Gateway calls pass through the same interceptors as
/// gRPC calls.
/// </summary>
internal sealed class GatewayMethods : ServiceBinderBase
{
    private readonly Dictionary<string, GatewayMethod> _byName = new(StringComparer.Ordinal);

    // Innermost first.
    private readonly Interceptor[] _interceptors;

    public GatewayMethods(
        IEnumerable<IBoundService> services,
        IOptions<GrpcServiceOptions> options,
        IServiceProvider provider
    )
    {
        _interceptors =
        [
            .. options
                .Value.Interceptors.Select(registered => (Interceptor)provider.GetRequiredService(registered.Type))
                .Reverse(),
        ];
        foreach (var service in services)
        {
            service.Bind(this);
        }
    }

    /// <summary>Gets the full method names, without a leading slash.</summary>
    internal IEnumerable<string> Names => _byName.Keys;

    /// <exception cref="InvalidOperationException">No service has the method.</exception>
    internal GatewayMethod this[string name] =>
        _byName.GetValueOrDefault(name) ?? throw new InvalidOperationException($"No service has the method {name}.");

    /// <inheritdoc/>
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        UnaryServerMethod<TRequest, TResponse>? handler
    )
    {
        ArgumentNullException.ThrowIfNull(method);
        var call = handler ?? throw new ArgumentNullException(nameof(handler));
        foreach (var interceptor in _interceptors)
        {
            var inner = call;
            call = (request, context) => interceptor.UnaryServerHandler(request, context, inner);
        }

        var create = EmptyPayload.FactoryOf(method.RequestMarshaller);
        Add(method, async exchange =>
        {
            var request = await exchange.ReadAsync(create, exchange.Call.CancellationToken) ?? create();
            await exchange.ReplyAsync((IMessage)await call(request, exchange.Call));
        });
    }

    /// <inheritdoc/>
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        ServerStreamingServerMethod<TRequest, TResponse>? handler
    )
    {
        ArgumentNullException.ThrowIfNull(method);
        var call = handler ?? throw new ArgumentNullException(nameof(handler));
        foreach (var interceptor in _interceptors)
        {
            var inner = call;
            call = (request, writer, context) =>
                interceptor.ServerStreamingServerHandler(request, writer, context, inner);
        }

        var create = EmptyPayload.FactoryOf(method.RequestMarshaller);
        Add(method, async exchange =>
        {
            var request = await exchange.ReadAsync(create, exchange.Call.CancellationToken) ?? create();
            await StreamAsync(exchange, () =>
                call(request, new Writer<TResponse>(exchange, WriteMessage), exchange.Call)
            );
        });
    }

    /// <inheritdoc/>
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        DuplexStreamingServerMethod<TRequest, TResponse>? handler
    )
    {
        ArgumentNullException.ThrowIfNull(method);
        ArgumentNullException.ThrowIfNull(handler);
        AddDuplex<TRequest, TResponse>(
            method,
            EmptyPayload.FactoryOf(method.RequestMarshaller),
            (reader, writer, _, context) => handler(reader, writer, context),
            WriteMessage
        );
    }

    /// <summary>
    /// Adds a duplex streaming method whose handler controls flushing and whose replies have a custom serializer.
    /// </summary>
    internal void AddDuplex<TRequest, TResponse>(
        IMethod method,
        Func<TRequest> create,
        Func<
            IAsyncStreamReader<TRequest>,
            IServerStreamWriter<TResponse>,
            StreamFlush,
            ServerCallContext,
            Task
        > handler,
        Action<IBufferWriter<byte>, TResponse> write
    )
        where TRequest : class
        where TResponse : class
    {
        Add(method, async exchange =>
        {
            DuplexStreamingServerMethod<TRequest, TResponse> call = (reader, writer, context) =>
                handler(reader, writer, exchange.FlushAsync, context);
            foreach (var interceptor in _interceptors)
            {
                var inner = call;
                call = (reader, writer, context) =>
                    interceptor.DuplexStreamingServerHandler(reader, writer, context, inner);
            }

            var requests = new Reader<TRequest>(exchange, create, await ReadFirstAsync(exchange, create));
            await StreamAsync(exchange, () => call(requests, new Writer<TResponse>(exchange, write), exchange.Call));
        });
    }

    private void Add(IMethod method, GatewayMethod call) => _byName.Add($"{method.ServiceName}/{method.Name}", call);

    private static void WriteMessage<TResponse>(IBufferWriter<byte> to, TResponse reply) =>
        JsonWriter.Write(to, (IMessage)reply!);

    // Reads the first request. If it cannot be parsed, the call fails before it reaches the service.
    private static async ValueTask<TRequest?> ReadFirstAsync<TRequest>(GatewayExchange exchange, Func<TRequest> create)
        where TRequest : class
    {
        try
        {
            return await exchange.ReadAsync(create, exchange.Call.CancellationToken);
        }
        catch (JsonShapeException e)
        {
            throw new RpcException(new Status(StatusCode.Unknown, e.Message));
        }
    }

    private static async Task StreamAsync(GatewayExchange exchange, Func<Task> call)
    {
        try
        {
            await call();
            exchange.Begin();
            await exchange.FlushAsync(exchange.Call.CancellationToken);
        }
        catch (RpcException e)
        {
            await exchange.FailAsync(e.Status);
        }

        await exchange.FinishAsync();
    }

    /// <summary>
    /// The requests of a stream. As in etcd's gateway, a request that can't be parsed ends the stream as if the client
    /// had closed its side.
    /// </summary>
    private sealed class Reader<TRequest>(GatewayExchange exchange, Func<TRequest> create, TRequest? first)
        : IAsyncStreamReader<TRequest>
        where TRequest : class
    {
        private TRequest? _next = first;
        private bool _hasEnded = first is null;

        public TRequest Current { get; private set; } = null!;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            if (_hasEnded)
            {
                return false;
            }

            try
            {
                var request = _next ?? await exchange.ReadAsync(create, cancellationToken);
                _next = null;
                _hasEnded = request is null;
                if (request is not null)
                {
                    Current = request;
                }
            }
            catch (Exception e)
                when (e is JsonShapeException
                    || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
                )
            {
                _hasEnded = true;
            }

            return !_hasEnded;
        }
    }

    /// <summary>Writes the replies of a stream. Each reply is flushed unless <c>BufferHint</c> is set.</summary>
    private sealed class Writer<TResponse>(GatewayExchange exchange, Action<IBufferWriter<byte>, TResponse> write)
        : IServerStreamWriter<TResponse>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(TResponse message) => WriteAsync(message, exchange.Call.CancellationToken);

        public Task WriteAsync(TResponse message, CancellationToken cancellationToken)
        {
            exchange.Write(message, write);
            return WriteOptions?.Flags.HasFlag(WriteFlags.BufferHint) == true
                ? Task.CompletedTask
                : exchange.FlushAsync(cancellationToken).AsTask();
        }
    }
}
