using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Metrics;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>
/// Counts the messages of a gRPC call, and charges them to its request. The marshallers of a stream get no context
/// of their call, so they find its account through the execution context.
/// </summary>
internal sealed class GrpcMessages(GrpcMetrics metrics, IOptions<EtcdApiOptions> options)
{
    // IHttpContextAccessor would do the same, but it keeps the web server from reusing its contexts.
    private static readonly AsyncLocal<RequestAccount> Running = new();

    internal int MaxReceiveBytes { get; } = options.Value.MaxReceiveBytes;

    private static RequestAccount Account => Running.Value!;

    /// <summary>Lets the marshallers of an endpoint find the account of their call.</summary>
    internal static void PassAccount(EndpointBuilder endpoint)
    {
        var serve = endpoint.RequestDelegate!;
        endpoint.RequestDelegate = http =>
        {
            PassAccount(RequestAccount.Of(http));
            return serve(http);
        };
    }

    /// <summary>Lets the marshallers find the account of the stream that the calling method serves.</summary>
    internal static void PassAccount(RequestAccount account) => Running.Value = account;

    /// <summary>Decodes a request into an empty message.</summary>
    /// <exception cref="RpcException">The request is malformed, or the member has no memory to decode it.</exception>
    internal IMessage Parse(in ReadOnlySequence<byte> bytes, IMessage request, RequestAccount account)
    {
        metrics.BytesReceived.Add(bytes.Length);
        if (!account.Memory.TryChargeInput(ProtobufCost.Of(bytes, request)))
        {
            throw EtcdErrors.FromStore(KvErrorCode.Overloaded);
        }

        try
        {
            request.MergeFrom(bytes);
            return request;
        }
        catch (InvalidProtocolBufferException e)
        {
            throw EtcdErrors.FromParser(e);
        }
    }

    /// <summary>Returns the length of the reply of a unary call, and counts it as sent.</summary>
    /// <exception cref="RpcException">No message can be that long.</exception>
    internal int Measure(EtcdReply reply, RequestAccount account)
    {
        var length = reply.Measure(account);
        if (length > int.MaxValue)
        {
            throw EtcdErrors.MessageTooLong(length, account.Outcome.HasWritten);
        }

        metrics.BytesSent.Add(length);
        return (int)length;
    }

    /// <summary>Returns a marshaller for the requests of a stream, which uses <see cref="Parse"/>.</summary>
    internal Marshaller<T> Charged<T>(Marshaller<T> generated)
    {
        var create = Payload.FactoryOf(generated);
        return Marshallers.Create(generated.ContextualSerializer, context =>
            (T)Parse(context.PayloadAsReadOnlySequence(), (IMessage)create()!, Account)
        );
    }

    /// <summary>Serializes a generated message of a stream, and releases the read that it came from.</summary>
    /// <exception cref="RpcException">The member has no memory for the reply.</exception>
    internal void Write<T>(T reply, SerializationContext context)
    {
        var message = (IMessage)reply!;
        var size = message.CalculateSize();
        ChargeReply(size);
        context.SetPayloadLength(size);
        message.WriteTo(context.GetBufferWriter());
        context.Complete();
        Account.Memory.EndRead();
    }

    /// <exception cref="RpcException">The member has no memory for the reply.</exception>
    internal void ChargeReply(long bytes)
    {
        try
        {
            var account = Account;
            account.Memory.ChargeReply(bytes);
            account.Memory.BeginSending();
        }
        catch (KvException e)
        {
            throw EtcdErrors.FromStore(e);
        }

        metrics.BytesSent.Add(bytes);
    }

    /// <summary>Returns a writer that releases each reply when the client has taken it.</summary>
    internal static IServerStreamWriter<T> Releasing<T>(IServerStreamWriter<T> writer, EtcdCall call) =>
        new ReleasingWriter<T>(writer, call, Account);

    private sealed class ReleasingWriter<T>(IServerStreamWriter<T> inner, EtcdCall call, RequestAccount account)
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
            cancellationToken.ThrowIfCancellationRequested();
            await call.WaitForWriteAsync(inner.WriteAsync(message, call.CancellationToken), cancellationToken);

            // Release the reply's memory charge, unless the write was only buffered. The caller then releases it after
            // its flush.
            if (WriteOptions?.Flags.HasFlag(WriteFlags.BufferHint) != true)
            {
                account.Memory.EndReply();
            }
        }
    }
}
