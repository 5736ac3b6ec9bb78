using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Etcd.Json;

/// <summary>
/// The context of a JSON gateway call. As in etcd, the token comes from the <c>Authorization</c> header and other
/// metadata from <c>Grpc-Metadata-*</c> headers.
/// </summary>
internal sealed class GatewayCall : ServerCallContext
{
    private const string MetadataPrefix = "Grpc-Metadata-";

    private readonly string _method;
    private readonly CancellationToken _cancellation;

    internal HttpContext Http { get; }

    /// <param name="method">The full method name, with a leading slash.</param>
    /// <param name="http">The request.</param>
    /// <param name="authorization">The token, with an optional <c>Bearer</c> prefix, or an empty string.</param>
    /// <param name="cancellation">Cancelled when the client disconnects.</param>
    internal GatewayCall(string method, HttpContext http, string authorization, CancellationToken cancellation)
    {
        _method = method;
        Http = http;
        _cancellation = cancellation;
        RequestHeadersCore = [];
        if (authorization.Length > 0)
        {
            RequestHeadersCore.Add("authorization", authorization);
        }

        foreach (var (name, values) in http.Request.Headers)
        {
            if (
                !name.StartsWith(MetadataPrefix, StringComparison.OrdinalIgnoreCase)
                || name.EndsWith("-bin", StringComparison.OrdinalIgnoreCase)
            )
            {
                continue;
            }

            var key = name[MetadataPrefix.Length..].ToLowerInvariant();
            if (key.Length == 0)
            {
                continue;
            }

            foreach (var value in values)
            {
                RequestHeadersCore.Add(key, value ?? "");
            }
        }
    }

    protected override string MethodCore => _method;

    protected override string HostCore => Http.Request.Host.Value ?? "";

    protected override string PeerCore =>
        Http.Connection.RemoteIpAddress switch
        {
            null => "unknown",
            { AddressFamily: AddressFamily.InterNetworkV6 } v6 => $"ipv6:[{v6}]:{Http.Connection.RemotePort}",
            var v4 => $"ipv4:{v4}:{Http.Connection.RemotePort}",
        };

    protected override DateTime DeadlineCore => DateTime.MaxValue;

    protected override Metadata RequestHeadersCore { get; }

    protected override CancellationToken CancellationTokenCore => _cancellation;

    protected override Metadata ResponseTrailersCore { get; } = [];

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore { get; } = new(null, []);

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException();

    // The gateway does not forward gRPC response headers.
    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;
}
