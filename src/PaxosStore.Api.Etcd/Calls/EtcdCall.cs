using Grpc.Core;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The context of a call that grpc-dotnet does not carry.</summary>
/// <param name="method">The full method name, with a leading slash.</param>
/// <param name="account">The account of the request.</param>
/// <param name="cancellation">Cancelled when the client disconnects, or its deadline passes.</param>
internal abstract class EtcdCall(string method, RequestAccount account, CancellationToken cancellation)
    : ServerCallContext
{
    internal RequestAccount Account => account;

    /// <summary>Gets or sets the store for the call's client, or null before its authentication.</summary>
    internal CallerStore? Store { get; set; }

    /// <summary>Gets the barrier for which the call's client has waited already, or null.</summary>
    internal EarlyBarrier? Barrier { get; init; }

    protected override string MethodCore => method;

    protected override DateTime DeadlineCore => DateTime.MaxValue;

    protected override Metadata RequestHeadersCore =>
        throw new NotSupportedException($"{nameof(CallClient)} reads the headers without copying them.");

    protected override CancellationToken CancellationTokenCore => cancellation;

    protected override Metadata ResponseTrailersCore => field ??= [];

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore => new(null, []);

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException();
}
