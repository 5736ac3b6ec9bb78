using System.Diagnostics;
using System.Net.Sockets;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The context of a call that has come as an HTTP request.</summary>
/// <param name="method">The full method name, with a leading slash.</param>
/// <param name="http">The request.</param>
/// <param name="cancellation">Cancelled when the client disconnects, or its deadline passes.</param>
internal abstract class HttpCallContext(string method, HttpContext http, CancellationToken cancellation)
    : EtcdCall(method, RequestAccount.Of(http), cancellation)
{
    internal HttpContext Http => http;

    internal override IFeatureCollection Features => http.Features;

    protected override string HostCore => http.Request.Host.Value ?? "";

    protected override string PeerCore =>
        http.Connection.RemoteIpAddress switch
        {
            null => "unknown",
            { AddressFamily: AddressFamily.InterNetworkV6 } v6 => $"ipv6:[{v6}]:{http.Connection.RemotePort}",
            var v4 => $"ipv4:{v4}:{http.Connection.RemotePort}",
        };

    internal override string? GetHeader(string name) => http.Request.Headers[name];

    internal override void AddReplyHeader(string name, string value) => http.Response.Headers[name] = value;

    /// <summary>As in etcd, a gRPC call takes the certificate of a proxy too.</summary>
    internal override string? GetCertifiedUser() => Credentials.GetUser(Features, http.Connection.ClientCertificate);

    internal override void Abort() => http.Abort();

    internal override Activity? StartSpan(string operation) => ApiDiagnostics.StartRequest("etcd", operation, http);

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) =>
        throw new NotSupportedException("Set the headers of the HTTP response.");
}
