using Google.Protobuf.Reflection;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using PaxosStore.Api.Etcd.Metrics;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd;

/// <summary>
/// Counts the messages of a gRPC call, and charges them to its request. Marshallers run outside of the interceptors and
/// get no context of their call, so only this class finds its account through the execution context.
/// </summary>
internal sealed class GrpcMessages(GrpcMetrics metrics)
{
    // IHttpContextAccessor would do the same, but it keeps the web server from reusing its contexts.
    private static readonly AsyncLocal<RequestAccount> Running = new();

    private static RequestAccount Account => Running.Value!;

    /// <summary>Lets the marshallers of an endpoint find the account of their call.</summary>
    internal static void PassAccount(EndpointBuilder endpoint)
    {
        var serve = endpoint.RequestDelegate!;
        endpoint.RequestDelegate = http =>
        {
            Running.Value = RequestAccount.Of(http);
            return serve(http);
        };
    }

    /// <exception cref="RpcException">The member has no memory to decode the request.</exception>
    internal void ChargeRequest(DeserializationContext context, Func<MessageDescriptor> getType)
    {
        metrics.BytesReceived.Add(context.PayloadLength);
        var bytes = DecodingCost.OfProtobuf(context.PayloadAsReadOnlySequence(), getType);
        if (!Account.TryChargeInput(bytes))
        {
            throw EtcdErrors.FromStore(KvErrorCode.Overloaded);
        }
    }

    /// <exception cref="RpcException">The member has no memory for the reply.</exception>
    internal void ChargeReply(long bytes)
    {
        try
        {
            var account = Account;
            account.ChargeReply(bytes);
            account.BeginSending();
        }
        catch (KvException e)
        {
            throw EtcdErrors.FromStore(e);
        }

        metrics.BytesSent.Add(bytes);
    }

    /// <inheritdoc cref="RequestAccount.EndRead"/>
    internal static void EndRead() => Account.EndRead();

    /// <summary>Returns a writer that releases each reply when the client has taken it.</summary>
    internal static IServerStreamWriter<T> Releasing<T>(IServerStreamWriter<T> writer) =>
        new ReleasingWriter<T>(writer, Account);

    private sealed class ReleasingWriter<T>(IServerStreamWriter<T> inner, RequestAccount account)
        : IServerStreamWriter<T>
    {
        public WriteOptions? WriteOptions
        {
            get => inner.WriteOptions;
            set => inner.WriteOptions = value;
        }

        public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

        public async Task WriteAsync(T message, CancellationToken cancellationToken)
        {
            await inner.WriteAsync(message, cancellationToken);
            account.EndReply();
        }
    }
}
