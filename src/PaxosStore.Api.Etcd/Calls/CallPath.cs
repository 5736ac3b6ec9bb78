using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The encoding of a unary call: gRPC, the JSON of the gateway, or a message in memory.</summary>
internal interface IUnaryExchange
{
    EtcdCall Call { get; }

    /// <exception cref="RpcException">The request is malformed or too large.</exception>
    ValueTask<IMessage> ReadRequestAsync(UnaryMethod method);

    ReplyStream OpenReply();

    /// <summary>Encodes a reply. All pieces but the last leave meanwhile.</summary>
    ValueTask WriteAsync(EtcdReply reply, ReplyStream output);
}

/// <summary>
/// The path of every call of the etcd API: read, authenticate, admit, run, record and write. A handler runs once.
/// </summary>
internal sealed class CallPath(
    IKvStore store,
    RecentStatus recent,
    OutageMonitor outages,
    Authenticator authenticator,
    IOptions<EtcdApiOptions> options,
    RefusalLog refusals,
    ILogger<CallPath> logger,
    IHostApplicationLifetime? lifetime = null
)
{
    /// <summary>Serves a unary call.</summary>
    /// <exception cref="RpcException">The error for the client, which has got nothing else.</exception>
    /// <exception cref="OperationCanceledException">The reply was broken off, or the client has left.</exception>
    public async Task ServeAsync(UnaryMethod method, IUnaryExchange exchange)
    {
        var call = exchange.Call;
        var request = await exchange.ReadRequestAsync(method);

        using var record = new CallRecord(method, call, request);
        using var output = exchange.OpenReply();
        try
        {
            await RefuseDuringOutageAsync(method, request, call);
            await AuthenticateAsync(method, request, call);
            await call.Account.AdmitAsync(GetOperation(method, request), call.CancellationToken);
            var reply = await method.Handler(request, call);
            await exchange.WriteAsync(reply, output);
            await output.LoadAsync();
        }
        catch (Exception e)
        {
            var error = Translate(e, method, call);
            record.End(output.Length, error);
            throw output.HasStarted
                ? new OperationCanceledException("The reply is incomplete.", e)
                : RetryGuard.Protect(error, method, call);
        }

        record.End(output.Length, error: null);
        await output.CompleteAsync(announcesLength: exchange is not GrpcExchange);
    }

    /// <summary>Serves a call with a stream. Each read of its handler takes a turn of its own.</summary>
    /// <param name="method">The method.</param>
    /// <param name="request">The request, or null if the client sends a stream of them.</param>
    /// <param name="call">The call.</param>
    /// <param name="handler">Runs the handler.</param>
    /// <exception cref="RpcException">The error for the client.</exception>
    public async Task ServeStreamAsync(EtcdMethod method, IMessage? request, EtcdCall call, Func<Task> handler)
    {
        call.Account.Clock.Operation = method.FullName;
        using var record = new CallRecord(method, call, request);
        try
        {
            await RefuseDuringOutageAsync(method, request, call);
            await AuthenticateAsync(method, request, call);
            await handler();
        }
        catch (Exception e)
        {
            var error = Translate(e, method, call);
            record.End(replyBytes: 0, error);
            await call.FinishWriteAsync(lifetime?.ApplicationStopping ?? CancellationToken.None);
            throw error;
        }

        record.End(replyBytes: 0, error: null);
    }

    /// <summary>
    /// Lists share their methods with gets and with compare-and-swaps, such as Kubernetes' leader election. Those must
    /// not wait behind the lists of their own caller.
    /// </summary>
    private static string GetOperation(EtcdMethod method, IMessage request) =>
        request switch
        {
            RangeRequest { RangeEnd.IsEmpty: true } => "get",
            TxnRequest { Success: [{ RequestPut: not null } or { RequestDeleteRange: not null }] } =>
                "compare-and-swap",
            _ => method.FullName,
        };

    /// <summary>
    /// Returns whether a call inspects or maintains this member itself, which operators need most in an outage.
    /// </summary>
    private static bool IsAboutThisMember(EtcdMethod method, IMessage? request) =>
        method.Rule is AccessRule.Anyone or AccessRule.User or AccessRule.LocalRoot
        && request is not (AuthenticateRequest or AuthStatusRequest or MemberListRequest { Linearizable: true });

    private ValueTask RefuseDuringOutageAsync(EtcdMethod method, IMessage? request, EtcdCall call)
    {
        // As in etcd, a partitioned member answers "no leader" to a call that requires one.
        var outage = store.Outage;
        var passes =
            outage == Outage.None
            || IsAboutThisMember(method, request)
            || (outage == Outage.Partitioned && call.RequiresLeader());
        return passes ? default : RefuseUnlessStaleAsync(method, request, call);
    }

    private async ValueTask RefuseUnlessStaleAsync(EtcdMethod method, IMessage? request, EtcdCall call)
    {
        var acceptsStale =
            request is RangeRequest { Serializable: true }
            || (request is TxnRequest transaction && RequestChecks.AreAllSerializable(transaction));
        try
        {
            await outages.AdmitAsync(call.Features, acceptsStale, call.CancellationToken);
        }
        catch (KvException) when (method.IsUnary && request is not (RangeRequest or AuthenticateRequest))
        {
            throw EtcdErrors.NotStarted;
        }
        catch (KvException) when (method.Contract.Name == "LeaseKeepAlive")
        {
            // etcd's Go client sends its calls to all connected members in turn. If a program makes two other calls
            // between two attempts to renew, every attempt comes here, until the lease expires. So close the
            // connection. PrefaceHold then delays the next one until the renewal has gone elsewhere.
            call.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            throw;
        }
    }

    /// <summary>Checks that this member can serve the call, and that the caller passes the method's rule.</summary>
    private async ValueTask AuthenticateAsync(EtcdMethod method, IMessage? request, EtcdCall call)
    {
        // A health report without names skips all checks, because an operator needs it most when the member can serve
        // nothing else. It reveals no more than /metrics does.
        if (request is Paxosstorepb.HealthRequest { WithNames: false })
        {
            return;
        }

        var isRefusedByLearners = method.IsUnary
            ? request is not (StatusRequest or RangeRequest { Serializable: true })
            : request is not SnapshotRequest;
        if (isRefusedByLearners && recent.Value.RefusesAsLearner)
        {
            throw EtcdErrors.NotForLearner(call.IsClientAtLeast36() ?? options.Value.IsAtLeast36);
        }

        if (call.RequiresLeader())
        {
            await RequireLeaderAsync(method, request, call);
        }

        // As in etcd, the health service needs no credentials and no state.
        if (request is not Grpc.Health.V1.HealthCheckRequest)
        {
            var caller = authenticator.OpenStore(call, method);
            await caller.AdmitAsync(method.Rule);
            caller.DemandBypass(method.Bypass);
        }
    }

    /// <summary>During an election, a new stream begins like one that was open, and a unary call waits.</summary>
    private async ValueTask RequireLeaderAsync(EtcdMethod method, IMessage? request, EtcdCall call)
    {
        if (!store.HasState)
        {
            // Let a sign-in wait for a starting member. etcd's Go client copies the flag from a watch to the sign-in
            // for the watch, and gives up the watch if the sign-in fails.
            if (request is not AuthenticateRequest)
            {
                throw EtcdErrors.NoLeader;
            }
        }
        else if (
            method.IsUnary
                ? !await outages.WaitForLeaderAsync(call.CancellationToken)
                : outages.LeaderLost.IsCancellationRequested
        )
        {
            throw EtcdErrors.NoLeader;
        }
    }

    private RpcException Translate(Exception exception, EtcdMethod method, EtcdCall call)
    {
        switch (exception)
        {
            case RpcException error:
                return error;

            // A duplex call reads only from its client, so the client has reset the stream. This is not a server error.
            case IOException when method.Contract.Type == MethodType.DuplexStreaming:
                return EtcdErrors.Map(exception, call) ?? EtcdErrors.RequestCanceled;
            case KvException { Code: KvErrorCode.UserEmpty or KvErrorCode.AuthFailed or KvErrorCode.AuthOldRevision }
                when method.Contract.Name == "LeaseKeepAlive":
                refusals.KeepAliveRefused(call.Peer);
                break;
        }

        if (EtcdErrors.Map(exception, call) is { } mapped)
        {
            return method.IsLockOrElection ? EtcdErrors.ForLockOrElection(mapped) : mapped;
        }

        logger.RequestFailed(method.FullName, exception);
        return EtcdErrors.Unexpected;
    }

    /// <summary>Reports one call to the metrics, the trace and the <see cref="RequestMonitor"/>.</summary>
    private readonly struct CallRecord(EtcdMethod method, EtcdCall call, IMessage? request) : IDisposable
    {
        private readonly Activity? _activity = call.StartSpan(method.FullName);
        private readonly long _startedAt = Start(method, call);

        public void End(long replyBytes, RpcException? error)
        {
            TimeSpan? time = method.Waits ? null : Stopwatch.GetElapsedTime(_startedAt);
            method.Counters.End(error?.StatusCode ?? StatusCode.OK, time);
            if (error is not null)
            {
                _activity?.SetStatus(ActivityStatusCode.Error, Metrics.GrpcMetrics.GetGoName(error.StatusCode));
            }

            CallRecorder.Record(call, method.Contract.Name, request, replyBytes, error, method.IsUnary ? time : null);
        }

        public void Dispose() => _activity?.Dispose();

        private static long Start(EtcdMethod method, EtcdCall call)
        {
            method.Counters.Start(call.ClientApiVersion());
            return call.Barrier?.RequestedAt ?? Stopwatch.GetTimestamp();
        }
    }
}
