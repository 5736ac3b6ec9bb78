using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The context of a call that grpc-dotnet does not carry.</summary>
/// <param name="method">The full method name, with a leading slash.</param>
/// <param name="http">The request.</param>
/// <param name="cancellation">Cancelled when the client disconnects, or its deadline passes.</param>
internal abstract class HttpCallContext(string method, HttpContext http, CancellationToken cancellation)
    : ServerCallContext
{
    internal HttpContext Http => http;

    internal RequestAccount Account { get; } = RequestAccount.Of(http);

    /// <summary>Gets or sets the store for the call's client, or null before its authentication.</summary>
    internal CallerStore? Store { get; set; }

    protected override string MethodCore => method;

    protected override string HostCore => http.Request.Host.Value ?? "";

    protected override string PeerCore =>
        http.Connection.RemoteIpAddress switch
        {
            null => "unknown",
            { AddressFamily: AddressFamily.InterNetworkV6 } v6 => $"ipv6:[{v6}]:{http.Connection.RemotePort}",
            var v4 => $"ipv4:{v4}:{http.Connection.RemotePort}",
        };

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

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) =>
        throw new NotSupportedException("Set the headers of the HTTP response.");
}
