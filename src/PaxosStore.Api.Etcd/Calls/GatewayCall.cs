using Grpc.Core;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>
/// The context of a JSON gateway call. As in etcd, the token comes from the <c>Authorization</c> header and other
/// metadata from <c>Grpc-Metadata-*</c> headers.
/// </summary>
internal sealed class GatewayCall : HttpCallContext
{
    private const string MetadataPrefix = "Grpc-Metadata-";

    /// <param name="method">The full method name, with a leading slash.</param>
    /// <param name="http">The request.</param>
    /// <param name="authorization">The token, with an optional <c>Bearer</c> prefix, or an empty string.</param>
    /// <param name="cancellation">Cancelled when the client disconnects.</param>
    internal GatewayCall(string method, HttpContext http, string authorization, CancellationToken cancellation)
        : base(method, http, cancellation)
    {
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

    internal override bool IsJson => true;

    /// <summary>
    /// A restore or a new password ends Patroni's token. Before 4.0.8 and 4.1.1, Patroni signs in again after every
    /// refusal but that of a keep-alive, and an idle one sends nothing else. It would demote its primary, and stay
    /// without one until its restart. So its certificate may renew its lease.
    /// </summary>
    internal override bool FallsBackToCertificate => Method == "/etcdserverpb.Lease/LeaseKeepAlive";

    protected override Metadata RequestHeadersCore { get; }

    internal override string? GetHeader(string name) => RequestHeaders.GetValue(name);

    internal override string? GetCertifiedUser() => Credentials.GetUser(Features, Credentials.GetCertificate(Http));
}
