using System.Diagnostics;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>Extension methods that get the client's credentials, options and store from a call context.</summary>
internal static class CallClient
{
    /// <summary>Creates the store for the call's client, which <see cref="Store"/> returns afterwards.</summary>
    internal static CallerStore OpenStore(
        this Authenticator authenticator,
        ServerCallContext context,
        EtcdMethod method
    )
    {
        var caller = authenticator.For(
            ChangeSource.Etcd,
            () => GetCredentials(context),
            isLong: !method.IsUnary || method.IsLockOrElection,
            context.Account(),
            context.CancellationToken
        );

        // The commands that prepare authentication must not count as clients that it would lock out.
        caller.IsOperatorCommand = method.ManagesUsers || (!method.Lasts && GetHeader(context, "paxosctl") is not null);
        if (context is EtcdCall own)
        {
            caller.Barrier = own.Barrier;
            return own.Store = caller;
        }

        context.Http().Features.Set(caller);
        return caller;
    }

    /// <summary>Returns the account of the call.</summary>
    internal static RequestAccount Account(this ServerCallContext context) =>
        context is EtcdCall own ? own.Account : RequestAccount.Of(context.Http());

    /// <summary>Returns the features of the call's connection.</summary>
    internal static IFeatureCollection Features(this ServerCallContext context) =>
        context is DirectCall direct ? direct.Connection.Features : context.Http().Features;

    /// <summary>Ends the call without a status.</summary>
    internal static void Abort(this ServerCallContext context)
    {
        if (context is DirectCall direct)
        {
            direct.Connection.Abort();
        }
        else
        {
            context.Http().Abort();
        }
    }

    /// <summary>Starts the span of the call, below that of its client.</summary>
    internal static Activity? StartSpan(this ServerCallContext context, string operation) =>
        context is DirectCall
            ? ApiDiagnostics.StartRequest("etcd", operation, Activity.Current?.Context ?? default)
            : ApiDiagnostics.StartRequest("etcd", operation, context.Http());

    /// <summary>Returns the store for the call's client.</summary>
    internal static CallerStore Store(this ServerCallContext context) =>
        context.FindStore() ?? throw new InvalidOperationException("The call has not been authenticated.");

    /// <summary>Returns the store for the call's client, or null if the call ended before its admission.</summary>
    internal static CallerStore? FindStore(this ServerCallContext context) =>
        context is EtcdCall own ? own.Store : context.Http().Features.Get<CallerStore>();

    /// <summary>Returns whether the client asked for the call to fail when there is no leader.</summary>
    internal static bool RequiresLeader(this ServerCallContext context) => GetHeader(context, "hasleader") == "true";

    /// <summary>Returns whether the client is of etcd 3.6 or later, or null if it does not tell.</summary>
    internal static bool? IsClientAtLeast36(this ServerCallContext context) =>
        Version.TryParse(context.ClientApiVersion(), out var version) ? version >= new Version(3, 6) : null;

    /// <summary>Returns the metadata that identifies a write across retries, or null.</summary>
    internal static string? RequestNumber(this ServerCallContext context) => GetHeader(context, "paxosstore-request");

    /// <summary>Returns the version that Go's client announces, such as <c>3.5</c>, or null.</summary>
    internal static string? ClientApiVersion(this ServerCallContext context) =>
        GetHeader(context, "client-api-version");

    /// <summary>Adds the store's incarnation to the reply's metadata, if the client asked and there is one.</summary>
    internal static void ReportIncarnation(this ServerCallContext context, IKvStore store)
    {
        const string Name = "paxosstore-incarnation";
        var incarnation = GetHeader(context, Name) == "true" ? store.View.Cluster.Incarnation : 0;
        if (incarnation == 0)
        {
            return;
        }

        if (context is DirectCall direct)
        {
            direct.ReplyHeaders.Add(Name, $"{incarnation:x16}");
        }
        else
        {
            context.Http().Response.Headers[Name] = $"{incarnation:x16}";
        }
    }

    /// <summary>
    /// Creates the cancellation scope for the call. If the call throws an <see cref="OperationCanceledException"/>, the
    /// client receives the reason for the cancellation.
    /// </summary>
    internal static StreamEnd Begin(
        this StreamCancellation streams,
        ServerCallContext context,
        StreamNeed need = StreamNeed.Service
    )
    {
        var end = streams.Begin(context.RequiresLeader() ? StreamNeed.Leader : need, context.CancellationToken);
        context.UserState[typeof(StreamEnd)] = end;
        return end;
    }

    /// <summary>Returns the reason if the server cancelled the stream; otherwise, null.</summary>
    internal static KvException? EndReason(this ServerCallContext context) =>
        context.UserState.TryGetValue(typeof(StreamEnd), out var end) ? ((StreamEnd)end).Reason() : null;

    /// <summary>
    /// Returns null if the caller may watch <paramref name="range"/>; otherwise, the cancel reason in etcd's format.
    /// </summary>
    internal static async ValueTask<string?> AuthorizeWatchAsync(
        this CallerStore store,
        KeyRange range,
        CancellationToken cancellation
    )
    {
        try
        {
            var (view, caller) = await store.ReadAsync(ReadConsistency.Serializable, cancellation);
            Authenticator.ThrowIfError(view.Auth.Check(caller, Access.Read, range));
            CallRecorder.RecordWatch(store, range, error: null);
            return null;
        }
        catch (KvException e)
        {
            var error = EtcdErrors.FromStore(e.Code);
            CallRecorder.RecordWatch(store, range, error);
            return EtcdErrors.WatchRefused(error);
        }
    }

    /// <summary>
    /// A restore or a new password ends Patroni's token. Before 4.0.8 and 4.1.1, Patroni signs in again after every
    /// refusal but that of a keep-alive, and an idle one sends nothing else. It would demote its primary, and stay
    /// without one until its restart. So its certificate may renew its lease.
    /// </summary>
    private static Credentials GetCredentials(ServerCallContext context) =>
        new(GetToken(context), CertifiedUser: GetCertifiedUser(context))
        {
            FallsBackToCertificate = context is GatewayCall { Method: "/etcdserverpb.Lease/LeaseKeepAlive" },
        };

    /// <summary>
    /// Returns the token from <c>token</c> (clients in Go and Python, jetcd) or <c>authorization</c> (dotnet-etcd,
    /// clients of the JSON gateway).
    /// </summary>
    private static string? GetToken(ServerCallContext context)
    {
        if (First(GetHeader(context, "token")) is { } token)
        {
            return token;
        }

        return First(GetHeader(context, "authorization")) is { } header ? Credentials.RemoveBearer(header) : null;
    }

    /// <summary>
    /// Returns the user name from the client certificate or from the connection. As in etcd, a gRPC call takes the
    /// certificate of a proxy too.
    /// </summary>
    private static string? GetCertifiedUser(ServerCallContext context)
    {
        if (context is DirectCall direct)
        {
            return direct.Connection.User;
        }

        var http = context.Http();
        var certificate = context is GatewayCall ? Credentials.GetCertificate(http) : http.Connection.ClientCertificate;
        return Credentials.GetUser(http.Features, certificate);
    }

    /// <summary>
    /// Returns the first of comma-separated header values, as etcd does. Some clients, such as python-etcd3, send the
    /// token twice.
    /// </summary>
    private static string? First(string? values) => values?.IndexOf(',') is { } end and >= 0 ? values[..end] : values;

    /// <summary>
    /// Returns a header of the call, or null. <see cref="ServerCallContext.RequestHeaders"/> would copy all headers
    /// first.
    /// </summary>
    private static string? GetHeader(ServerCallContext context, string name) =>
        context switch
        {
            DirectCall direct => direct.GetHeader(name),
            GatewayCall => context.RequestHeaders.GetValue(name),
            _ => context.Http().Request.Headers[name],
        };

    /// <summary>Returns the HTTP request of a call that is not a <see cref="DirectCall"/>.</summary>
    private static HttpContext Http(this ServerCallContext context) =>
        context is HttpCallContext own ? own.Http : context.GetHttpContext();
}
