using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Translation;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>Handles one JSON call to a gRPC method.</summary>
internal delegate Task GatewayMethod(GatewayExchange exchange);

/// <summary>Gives the streaming methods their JSON form.</summary>
internal static class GatewayStreams
{
    internal static GatewayMethod ForReplies<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        Func<TRequest, IServerStreamWriter<TResponse>, EtcdCall, Task> serve
    )
        where TRequest : class
        where TResponse : class
    {
        var create = Payload.FactoryOf(method.RequestMarshaller);
        return async exchange =>
        {
            var request = await exchange.ReadAsync(create, exchange.Call.CancellationToken) ?? create();
            var replies = new Writer<TResponse>(exchange, WriteMessage);
            await StreamAsync(exchange, () => serve(request, replies, exchange.Call));
        };
    }

    internal static GatewayMethod ForDuplex<TRequest, TResponse>(
        Method<TRequest, TResponse> method,
        DuplexHandler<TRequest, TResponse> serve,
        Action<IBufferWriter<byte>, TResponse> write
    )
        where TRequest : class
    {
        var create = Payload.FactoryOf(method.RequestMarshaller);
        return async exchange =>
        {
            var requests = new Reader<TRequest>(exchange, create, await ReadFirstAsync(exchange, create));
            var replies = new Writer<TResponse>(exchange, write);
            await StreamAsync(exchange, () => serve(requests, replies, exchange.FlushAsync, exchange.Call));
        };
    }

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
        catch (RpcException e) when (!exchange.MustHangUp(e))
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
            cancellationToken.ThrowIfCancellationRequested();
            exchange.Write(message, write);
            return WriteOptions?.Flags.HasFlag(WriteFlags.BufferHint) == true
                ? Task.CompletedTask
                : exchange.FlushAsync(cancellationToken).AsTask();
        }
    }
}
