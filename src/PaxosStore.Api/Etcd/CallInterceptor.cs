using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Callers;
using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd;

/// <summary>
/// Checks for every call that this member serves it, that a required leader is known, and that the caller may send it.
/// Translates failures.
/// </summary>
internal sealed class CallInterceptor(
    IKvStore store,
    RecentStatus recent,
    GuardedStore guarded,
    IOptions<EtcdApiOptions> options,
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
        var needsVote =
            kind == MethodType.Unary
                ? request is not (StatusRequest or RangeRequest { Serializable: true })
                : request is not SnapshotRequest;
        if (needsVote && recent.Value.IsNonVoting)
        {
            throw EtcdErrors.NotForLearner(options.Value.IsAtLeast36);
        }

        if (context.RequiresLeader() && store.Status.LeaderId == 0)
        {
            throw EtcdErrors.NoLeader;
        }

        try
        {
            // Calls for a lock or for leadership are unary, but may wait for days.
            await guarded.AdmitAsync(context, isLong: kind != MethodType.Unary || EtcdErrors.IsRecipe(context.Method));
            return await next();
        }
        catch (IOException reset) when (kind == MethodType.DuplexStreaming)
        {
            // Such a call reads only from its client, so the client has reset its stream. Nobody waits for a reply, and
            // the server has not failed.
            throw EtcdErrors.Map(reset, context) ?? EtcdErrors.RequestCanceled;
        }
        catch (Exception e) when (e is not RpcException)
        {
            throw Translate(e, context);
        }
    }

    private RpcException Translate(Exception exception, ServerCallContext context)
    {
        if (EtcdErrors.Map(exception, context) is { } known)
        {
            return EtcdErrors.IsRecipe(context.Method) ? EtcdErrors.OfRecipe(known) : known;
        }

        logger.RequestFailed(context.Method, exception);
        return EtcdErrors.Unexpected;
    }
}
