using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Callers;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd;

/// <summary>
/// Checks that this member can serve a call, that a leader exists if the client requires one, and that the caller is
/// authorized. Maps exceptions to etcd errors.
/// </summary>
internal sealed class CallInterceptor(
    IKvStore store,
    RecentStatus recent,
    Authenticator authenticator,
    IOptions<EtcdApiOptions> options,
    RefusalLog refusals,
    ILogger<CallInterceptor> logger
) : CallFilter
{
    /// <inheritdoc/>
    protected override async Task<TReply> RunAsync<TReply>(
        MethodType kind,
        object? request,
        ServerCallContext context,
        Func<Task<TReply>> next
    )
    {
        // An operator needs this answer most from a member that can serve nothing else. /metrics tells as much.
        if (request is Paxosstorepb.HealthRequest { WithNames: false })
        {
            return await next();
        }

        var isRefusedByLearners =
            kind == MethodType.Unary
                ? request is not (StatusRequest or RangeRequest { Serializable: true })
                : request is not SnapshotRequest;
        if (isRefusedByLearners && recent.Value.RefusesAsLearner)
        {
            throw EtcdErrors.NotForLearner(context.IsClientAtLeast36() ?? options.Value.IsAtLeast36);
        }

        // Go's client copies this flag from a watch to its sign-in, and does not survive an error there.
        var isEarlySignIn = request is AuthenticateRequest && !store.HasState;
        if (context.RequiresLeader() && (!store.HasState || store.Status.LeaderId == 0) && !isEarlySignIn)
        {
            throw EtcdErrors.NoLeader;
        }

        // As in etcd, the health service only tells that the process runs.
        if (request is Grpc.Health.V1.HealthCheckRequest)
        {
            return await next();
        }

        try
        {
            // Lock and election calls are unary, but can wait for days.
            await authenticator.AdmitAsync(
                context,
                isLong: kind != MethodType.Unary || EtcdErrors.IsLockOrElection(context.Method)
            );
            var account = context.Store().Account;
            return await (kind == MethodType.Unary ? account.RunAsync(next, context.CancellationToken) : next());
        }
        catch (IOException reset) when (kind == MethodType.DuplexStreaming)
        {
            // A duplex call reads only from its client, so the client has reset the stream. This is not a server error.
            throw EtcdErrors.Map(reset, context) ?? EtcdErrors.RequestCanceled;
        }
        catch (Exception e) when (e is not RpcException)
        {
            throw Translate(e, context);
        }
    }

    private RpcException Translate(Exception exception, ServerCallContext context)
    {
        var lacksCredentials =
            exception is KvException
            {
                Code: KvErrorCode.UserEmpty or KvErrorCode.AuthFailed or KvErrorCode.AuthOldRevision
            };
        if (lacksCredentials && context.Method.EndsWith("/LeaseKeepAlive", StringComparison.Ordinal))
        {
            refusals.KeepAliveRefused(context.Peer);
        }

        if (EtcdErrors.Map(exception, context) is { } rpcError)
        {
            return EtcdErrors.IsLockOrElection(context.Method) ? EtcdErrors.ForLockOrElection(rpcError) : rpcError;
        }

        logger.RequestFailed(context.Method, exception);
        return EtcdErrors.Unexpected;
    }
}
