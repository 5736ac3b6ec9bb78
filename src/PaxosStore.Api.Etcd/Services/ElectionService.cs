using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Recipes;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;
using V3Electionpb;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>
/// Implements etcd's Election service. Candidates queue under the election name. The oldest candidate is the leader and
/// can proclaim new values.
/// </summary>
internal sealed class ElectionService(
    IKvStore store,
    ReplyHeaders headers,
    StreamCancellation streams,
    TimeProvider time
) : Election.ElectionBase
{
    /// <inheritdoc/>
    public override async Task<CampaignResponse> Campaign(CampaignRequest request, ServerCallContext context)
    {
        using var end = streams.Begin(context);
        var call = new QueueCall(context.Store(), request.Name.Memory, request.Value.Memory, end.Token);
        var (entry, _) = await call.AcquireAsync(request.Lease, time) ?? throw EtcdErrors.CandidateExpired;
        var leader = new LeaderKey
        {
            Name = request.Name,
            Key = ByteString.CopyFrom(entry.Key.Span),
            Rev = entry.Created,
            Lease = entry.Lease,
        };
        return new CampaignResponse { Header = headers.At(entry.Result), Leader = leader };
    }

    /// <inheritdoc/>
    public override async Task<ProclaimResponse> Proclaim(ProclaimRequest request, ServerCallContext context)
    {
        if (request.Leader is null)
        {
            throw EtcdErrors.MissingLeaderKey;
        }

        return new ProclaimResponse
        {
            Header = headers.At(
                await ProclaimAsync(context.Store(), request.Leader, request.Value, context.CancellationToken)
            ),
        };
    }

    /// <inheritdoc/>
    public override async Task<LeaderResponse> Leader(LeaderRequest request, ServerCallContext context)
    {
        var caller = context.Store();
        var oldest = KeyQueue.Oldest(request.Name.Memory);
        var view = await caller.ReadAsync(oldest, context.CancellationToken);
        var leader = view.Range(oldest).Kvs is [var first] ? first : throw EtcdErrors.ElectionNoLeader;
        return CreateReply(await caller.Account.LoadAsync(leader, context.CancellationToken), view.Revision);
    }

    /// <inheritdoc/>
    public override async Task Observe(
        LeaderRequest request,
        IServerStreamWriter<LeaderResponse> responseStream,
        ServerCallContext context
    )
    {
        using var end = streams.Begin(context);
        var caller = context.Store();
        while (true)
        {
            await ObserveOneAsync(caller, request, responseStream, end.Token);
        }
    }

    /// <inheritdoc/>
    public override async Task<ResignResponse> Resign(ResignRequest request, ServerCallContext context)
    {
        if (request.Leader is not { } leader)
        {
            throw EtcdErrors.MissingLeaderKey;
        }

        var delete = new DeleteRangeOp(KeyRange.SingleKey(leader.Key.Memory));
        var txn = new TxnOp([KeyQueue.CreatedAt(leader.Key.Memory, leader.Rev)], [delete], []);
        return new ResignResponse
        {
            Header = headers.At(await context.Store().ExecuteAsync(new WriteCommand(txn), context.CancellationToken)),
        };
    }

    private static async ValueTask<KvResult> ProclaimAsync(
        CallerStore caller,
        LeaderKey leader,
        ByteString value,
        CancellationToken cancellation
    )
    {
        var put = new PutOp(leader.Key.Memory, value.Memory) { Lease = leader.Lease };
        var txn = new TxnOp([KeyQueue.CreatedAt(leader.Key.Memory, leader.Rev)], [put], []);
        var result = (WriteResult)await caller.ExecuteAsync(new WriteCommand(txn), cancellation);
        return ((TxnResult)result.Op).Succeeded ? result : throw EtcdErrors.ElectionNotLeader;
    }

    /// <summary>Streams the values of the current or next leader until that leader's key is deleted.</summary>
    private async Task ObserveOneAsync(
        CallerStore caller,
        LeaderRequest request,
        IServerStreamWriter<LeaderResponse> writer,
        CancellationToken cancellation
    )
    {
        var oldest = KeyQueue.Oldest(request.Name.Memory);
        var view = await caller.ReadAsync(oldest, cancellation);
        var revision = view.Revision;
        try
        {
            var kv = await new KeyQueue(caller).FindAsync(view, oldest, cancellation);
            if (kv is null)
            {
                using var first = new EventCursor(
                    caller,
                    new WatchSpec(KeyQueue.Keys(request.Name.Memory), revision + 1, IncludeDeletes: false)
                    {
                        FirstEventOnly = true,
                    }
                );
                kv = (await first.NextAsync(cancellation))[0].Kv;
                revision = kv.ModRevision;
            }

            await SendAsync(kv, revision);
            using var changes = new EventCursor(caller, new WatchSpec(KeyRange.SingleKey(kv.Key), revision + 1));
            while (true)
            {
                foreach (var change in await changes.NextAsync(cancellation))
                {
                    if (change.IsDelete)
                    {
                        return;
                    }

                    await SendAsync(change.Kv, change.Kv.ModRevision);
                }
            }
        }
        catch (KvException e) when (e.Code == KvErrorCode.Compacted)
        {
            // The observer fell behind a compaction. It continues with the current leader.
            return;
        }

        async Task SendAsync(KeyValue leader, long at)
        {
            if (leader.Stored.Large is not null)
            {
                using var read = await caller.Account.AdmitReadAsync(cancellation);
                leader = await caller.Account.LoadAsync(leader, cancellation);
            }

            await writer.WriteAsync(CreateReply(leader, at), cancellation);
        }
    }

    private LeaderResponse CreateReply(KeyValue kv, long revision) =>
        new() { Header = headers.At(revision, store.View.Term), Kv = Translation.FromKv.ToWire(kv) };
}
