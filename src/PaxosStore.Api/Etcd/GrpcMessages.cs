using Google.Protobuf.Reflection;
using Grpc.Core;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd;

/// <summary>Charges the messages of a gRPC call to its request. Marshallers run outside of the interceptors.</summary>
internal static class GrpcMessages
{
    /// <exception cref="RpcException">The member has no memory to decode the request.</exception>
    internal static void ChargeRequest(DeserializationContext context, Func<MessageDescriptor> getType)
    {
        var bytes = DecodingCost.OfProtobuf(context.PayloadAsReadOnlySequence(), getType);
        if (RequestAccount.Current?.TryChargeInput(bytes) == false)
        {
            throw EtcdErrors.FromStore(KvErrorCode.Overloaded);
        }
    }

    /// <exception cref="RpcException">The member has no memory for the reply.</exception>
    internal static void ChargeReply(long bytes)
    {
        try
        {
            var account = RequestAccount.Current;
            account?.ChargeReply(bytes);
            account?.BeginSending();
        }
        catch (KvException e)
        {
            throw EtcdErrors.FromStore(e);
        }
    }

    /// <summary>Returns a writer that releases each reply when the client has taken it.</summary>
    internal static IServerStreamWriter<T> Releasing<T>(IServerStreamWriter<T> writer) =>
        new ReleasingWriter<T>(writer);

    private sealed class ReleasingWriter<T>(IServerStreamWriter<T> inner) : IServerStreamWriter<T>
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
            RequestAccount.Current?.EndReply();
        }
    }
}
