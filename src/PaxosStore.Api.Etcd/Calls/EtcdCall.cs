using System.Diagnostics;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The context of a call. Each way into the API has a subclass, and handlers get no other context.</summary>
/// <param name="method">The full method name, with a leading slash.</param>
/// <param name="account">The account of the request.</param>
/// <param name="cancellation">Cancelled when the client disconnects, or its deadline passes.</param>
internal abstract class EtcdCall(string method, RequestAccount account, CancellationToken cancellation)
    : ServerCallContext
{
    internal RequestAccount Account => account;

    /// <summary>Gets or sets the store for the call's client, or null before its authentication.</summary>
    internal CallerStore? Caller { get; set; }

    /// <summary>Gets the barrier for which the call's client has waited already, or null.</summary>
    internal EarlyBarrier? Barrier { get; init; }

    /// <summary>Gets or sets the scope by which the server can cancel the call, or null.</summary>
    internal StreamEnd? End { get; set; }

    /// <summary>Gets or sets the last write that had to wait for the client, or null.</summary>
    internal Task? WaitingWrite { get; set; }

    /// <summary>Gets the features of the call's connection.</summary>
    internal abstract IFeatureCollection Features { get; }

    /// <summary>Gets whether the messages are JSON.</summary>
    internal virtual bool IsJson => false;

    /// <summary>Gets whether the certificate's user makes the call if its token is no longer valid.</summary>
    internal virtual bool FallsBackToCertificate => false;

    protected override string MethodCore => method;

    protected override DateTime DeadlineCore => DateTime.MaxValue;

    protected override Metadata RequestHeadersCore =>
        throw new NotSupportedException($"{nameof(GetHeader)} reads the headers without copying them.");

    protected override CancellationToken CancellationTokenCore => cancellation;

    protected override Metadata ResponseTrailersCore => field ??= [];

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore => new(null, []);

    /// <summary>Returns a value of the client's metadata, or null.</summary>
    internal abstract string? GetHeader(string name);

    /// <summary>Adds to the metadata that the client gets before the first reply.</summary>
    internal abstract void AddReplyHeader(string name, string value);

    /// <summary>Returns the user that the client's certificate or its connection names, or null.</summary>
    internal abstract string? GetCertifiedUser();

    /// <summary>Ends the call without a status.</summary>
    internal abstract void Abort();

    /// <summary>Starts the span of the call, below that of its client.</summary>
    internal abstract Activity? StartSpan(string operation);

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException();
}
