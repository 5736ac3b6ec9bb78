using Grpc.Core;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>Extension methods that get the client's credentials, options and store from a call context.</summary>
internal static class CallClient
{
    /// <summary>Creates the store for the call's client, which <see cref="Store"/> returns afterwards.</summary>
    internal static CallerStore OpenStore(this Authenticator authenticator, EtcdCall call, EtcdMethod method)
    {
        var caller = authenticator.For(
            ChangeSource.Etcd,
            () => GetCredentials(call),
            isLong: !method.IsUnary || method.IsLockOrElection,
            call.Account,
            call.CancellationToken
        );

        // The commands that prepare authentication must not count as clients that it would lock out.
        caller.IsOperatorCommand = method.ManagesUsers || (!method.Lasts && call.GetHeader("paxosctl") is not null);
        caller.Barrier = call.Barrier;
        return call.Caller = caller;
    }

    /// <summary>Returns the call behind the context that gRPC's generated signatures give to a handler.</summary>
    internal static EtcdCall Call(this ServerCallContext context) => (EtcdCall)context;

    /// <summary>Returns the store for the call's client.</summary>
    internal static CallerStore Store(this ServerCallContext context) =>
        context.Call().Caller ?? throw new InvalidOperationException("The call has not been authenticated.");

    /// <summary>Returns whether the client asked for the call to fail when there is no leader.</summary>
    internal static bool RequiresLeader(this ServerCallContext context) =>
        context.Call().GetHeader("hasleader") == "true";

    /// <summary>Returns whether the client is of etcd 3.6 or later, or null if it does not tell.</summary>
    internal static bool? IsClientAtLeast36(this ServerCallContext context) =>
        Version.TryParse(context.ClientApiVersion(), out var version) ? version >= new Version(3, 6) : null;

    /// <summary>Returns the metadata that identifies a write across retries, or null.</summary>
    internal static string? RequestNumber(this ServerCallContext context) =>
        context.Call().GetHeader("paxosstore-request");

    /// <summary>Returns the version that Go's client announces, such as <c>3.5</c>, or null.</summary>
    internal static string? ClientApiVersion(this ServerCallContext context) =>
        context.Call().GetHeader("client-api-version");

    /// <summary>Adds the store's incarnation to the reply's metadata, if the client asked and there is one.</summary>
    internal static void ReportIncarnation(this ServerCallContext context, IKvStore store)
    {
        const string Name = "paxosstore-incarnation";
        var incarnation = context.Call().GetHeader(Name) == "true" ? store.View.Cluster.Incarnation : 0;
        if (incarnation != 0)
        {
            context.Call().AddReplyHeader(Name, $"{incarnation:x16}");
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
    ) =>
        context.Call().End = streams.Begin(
            context.RequiresLeader() ? StreamNeed.Leader : need,
            context.CancellationToken
        );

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

    private static Credentials GetCredentials(EtcdCall call) =>
        new(GetToken(call), CertifiedUser: call.GetCertifiedUser())
        {
            FallsBackToCertificate = call.FallsBackToCertificate,
        };

    /// <summary>
    /// Returns the token from <c>token</c> (clients in Go and Python, jetcd) or <c>authorization</c> (dotnet-etcd,
    /// clients of the JSON gateway).
    /// </summary>
    private static string? GetToken(EtcdCall call)
    {
        if (First(call.GetHeader("token")) is { } token)
        {
            return token;
        }

        return First(call.GetHeader("authorization")) is { } header ? Credentials.RemoveBearer(header) : null;
    }

    /// <summary>
    /// Returns the first of comma-separated header values, as etcd does. Some clients, such as python-etcd3, send the
    /// token twice.
    /// </summary>
    private static string? First(string? values) => values?.IndexOf(',') is { } end and >= 0 ? values[..end] : values;
}
