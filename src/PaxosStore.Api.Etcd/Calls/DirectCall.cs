using System.Diagnostics;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The context of a call from this process, for which no HTTP request exists.</summary>
/// <remarks>Create it in an async method. Its account measures that method, and all that it starts or awaits.</remarks>
/// <param name="method">The full method name, with a leading slash.</param>
/// <param name="connection">The client's connection.</param>
/// <param name="headers">The client's metadata, or null.</param>
/// <param name="cancellation">Cancelled when the client gives up, or the connection is aborted.</param>
internal abstract class DirectCall(
    string method,
    LocalConnection connection,
    Metadata? headers,
    CancellationToken cancellation
) : EtcdCall(method, connection.Account.OpenRequest(), cancellation), IDisposable
{
    internal override IFeatureCollection Features => connection.Features;

    /// <summary>Gets the metadata that the client gets before the first reply of a stream.</summary>
    internal Metadata ReplyHeaders => field ??= [];

    protected override string HostCore => "";

    protected override string PeerCore => "unknown";

    /// <summary>Releases the account, and ends the call that the client has begun on the connection.</summary>
    public void Dispose()
    {
        Account.Dispose();
        connection.EndCall();
    }

    /// <summary>Charges the fixed cost of a request.</summary>
    /// <exception cref="RpcException">The member has no memory for it.</exception>
    internal void ChargeRequest()
    {
        if (!Account.Memory.TryChargeRequest(Method, target: ""))
        {
            throw EtcdErrors.FromStore(KvErrorCode.Overloaded);
        }
    }

    internal override string? GetHeader(string name)
    {
        for (var i = 0; i < headers?.Count; i++)
        {
            if (headers[i].Key == name)
            {
                return headers[i].Value;
            }
        }

        return null;
    }

    internal override void AddReplyHeader(string name, string value) => ReplyHeaders.Add(name, value);

    internal override string? GetCertifiedUser() => connection.User;

    internal override void Abort() => connection.Abort();

    internal override Activity? StartSpan(string operation) =>
        ApiDiagnostics.StartRequest("etcd", operation, Activity.Current?.Context ?? default);

    /// <summary>Returns an error as the client gets it: with the metadata that the call has added.</summary>
    internal RpcException AddTrailers(RpcException error) =>
        new(error.Status, [.. ResponseTrailers, .. error.Trailers]);
}
