using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>Implements etcd's Cluster service. As in etcd, its response headers have no revision.</summary>
internal sealed class ClusterService(IKvStore store, IStoreAdmin admin, ReplyHeaders headers) : Cluster.ClusterBase
{
    /// <inheritdoc/>
    public override async Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context)
    {
        if (request.Linearizable)
        {
            await store.ReadAsync(ReadConsistency.Linearizable, context.CancellationToken);
        }

        var status = store.Status;
        var reply = new MemberListResponse { Header = CreateHeader(status) };
        reply.Members.AddRange(status.Members.Select(ToWire));
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<MemberAddResponse> MemberAdd(MemberAddRequest request, ServerCallContext context)
    {
        var url = PeerUrls.GetSingle(request.PeerURLs);
        var author = BeginChange(context);
        var added =
            request.IsReplica || request.IsStandby
                ? await admin.AddReplicaAsync(url, context.CancellationToken, author, request.IsStandby)
                : await admin.AddMemberAsync(url, request.IsLearner, context.CancellationToken, author);
        var status = store.Status;
        var reply = new MemberAddResponse { Header = CreateHeader(status), Member = ToWire(added) };

        // This member may not have applied the change yet, but the reply must include it.
        reply.Members.AddRange(status.Members.Where(m => m.Id != added.Id).Append(added).Select(ToWire));
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<MemberRemoveResponse> MemberRemove(
        MemberRemoveRequest request,
        ServerCallContext context
    )
    {
        await admin.RemoveMemberAsync(request.ID, context.CancellationToken, BeginChange(context));
        var status = store.Status;
        var reply = new MemberRemoveResponse { Header = CreateHeader(status) };
        reply.Members.AddRange(status.Members.Where(m => m.Id != request.ID).Select(ToWire));
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<MemberUpdateResponse> MemberUpdate(
        MemberUpdateRequest request,
        ServerCallContext context
    )
    {
        var url = PeerUrls.GetSingle(request.PeerURLs);
        await admin.UpdateMemberAsync(request.ID, url, context.CancellationToken, BeginChange(context));
        var status = store.Status;
        var reply = new MemberUpdateResponse { Header = CreateHeader(status) };
        reply.Members.AddRange(
            status.Members.Select(m => ToWire(m.Id == request.ID ? m with { PeerUrls = [url] } : m))
        );
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<MemberPromoteResponse> MemberPromote(
        MemberPromoteRequest request,
        ServerCallContext context
    )
    {
        await admin.PromoteMemberAsync(request.ID, context.CancellationToken, BeginChange(context));
        var status = store.Status;
        var reply = new MemberPromoteResponse { Header = CreateHeader(status) };
        reply.Members.AddRange(
            status.Members.Select(m => ToWire(m.Id == request.ID ? m with { IsNonVoting = false } : m))
        );
        return reply;
    }

    /// <summary>Notes that the call may have an effect from now on, and returns the author of the change.</summary>
    private static Author BeginChange(ServerCallContext context)
    {
        context.Call().Account.Outcome = WriteOutcome.Sent;
        return context.Store().Client;
    }

    private ResponseHeader CreateHeader(StoreStatus status) => headers.At(0, status.Term);

    private static Member ToWire(MemberInfo member)
    {
        var wire = new Member
        {
            ID = member.Id,
            Name = member.Name,
            IsLearner = member.IsNonVoting,
            IsReplica = member.IsReplica,
            IsStandby = member.IsStandby,
        };
        wire.PeerURLs.AddRange(member.PeerUrls);
        wire.ClientURLs.AddRange(member.ClientUrls);
        return wire;
    }
}
