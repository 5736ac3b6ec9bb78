using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Recipes;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using V3Lockpb;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>
/// Implements etcd's Lock service. The client with the oldest key under the lock name holds the lock until it unlocks
/// or its lease expires. To protect an external resource, the holder must use the key's create revision as a fencing
/// token.
/// </summary>
internal sealed class LockService(ReplyHeaders headers, StreamCancellation streams, TimeProvider time)
    : V3Lockpb.Lock.LockBase
{
    /// <inheritdoc/>
    public override async Task<LockResponse> Lock(LockRequest request, ServerCallContext context)
    {
        using var end = streams.Begin(context);
        var call = new QueueCall(context.Store(), request.Name.Memory, value: null, end.Token);
        var (entry, view) = await call.AcquireAsync(request.Lease, time) ?? throw EtcdErrors.LockExpired;
        return new LockResponse
        {
            Header = view is null ? headers.At(entry.Result) : headers.At(view),
            Key = ByteString.CopyFrom(entry.Key.Span),
        };
    }

    /// <inheritdoc/>
    public override async Task<UnlockResponse> Unlock(UnlockRequest request, ServerCallContext context)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.ForLockOrElection(EtcdErrors.EmptyKey);
        }

        var delete = new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(request.Key.Memory)));
        return new UnlockResponse
        {
            Header = headers.At(await context.Store().ExecuteAsync(delete, context.CancellationToken)),
        };
    }
}
