using System.Collections.Frozen;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Routing;

/// <summary>
/// Passes the calls of a client in this process to the <see cref="CallPath"/>, without HTTP. Each method ends the call
/// that the client has begun with <see cref="LocalConnection.TryBeginCall"/>.
/// </summary>
/// <remarks>
/// Messages cross as protobuf's bytes, and the client copies the records of a small range, so the application and the
/// store share no buffer. If they did, a caller that reuses its array after a cancelled put would change the value on
/// its way into the log, and one that writes into a value that it has read would change the state of this member alone.
/// </remarks>
internal sealed class DirectServer(EtcdMethods methods, CallPath path, GrpcMessages messages, IKvStore store)
{
    private readonly FrozenDictionary<string, UnaryMethod> _unary = methods.Unary.ToFrozenDictionary(method =>
        method.FullName
    );

    /// <summary>
    /// Requests the barrier for a linearizable read. Returns null while the member starts or has an outage, because the
    /// call then decides whether the read waits at all.
    /// </summary>
    public EarlyBarrier? RequestBarrier(CancellationToken cancellation) =>
        store is { HasState: true, Outage: Outage.None } ? new EarlyBarrier(store, cancellation) : null;

    /// <summary>Serves a unary call. It runs on the calling thread until it has to wait.</summary>
    /// <exception cref="RpcException">The error for the client.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public async ValueTask<DirectReply> ServeAsync(
        LocalConnection connection,
        DirectRequest request,
        CancellationToken cancellation
    )
    {
        using var exchange = new DirectExchange(connection, request, messages, cancellation)
        {
            Barrier = request.Barrier?.Store == store ? request.Barrier : null,
        };
        try
        {
            exchange.ChargeRequest();
            await path.ServeAsync(_unary[request.Method], exchange);
            return exchange.Reply;
        }
        catch (RpcException e)
        {
            throw exchange.AddTrailers(e);
        }
    }

    /// <summary>Serves a call with a stream.</summary>
    /// <exception cref="RpcException">The error for the client.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public async Task ServeAsync(
        LocalConnection connection,
        string method,
        Metadata? headers,
        StreamPipes pipes,
        CancellationToken cancellation
    )
    {
        using var stream = new DirectStream(method, connection, headers, pipes, cancellation);
        GrpcMessages.PassAccount(stream.Account);
        try
        {
            stream.ChargeRequest();
            await methods.DirectStreams[method](stream);
        }
        catch (RpcException e)
        {
            throw stream.AddTrailers(e);
        }
    }
}
