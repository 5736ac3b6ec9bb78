using Microsoft.AspNetCore.Cors.Infrastructure;
using Microsoft.AspNetCore.HostFiltering;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Primitives;

namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>
/// The <see cref="BrowserPolicy"/> of mapped routes. The application's <c>AllowedHosts</c> and the routes'
/// <c>RequireCors</c> take the place of a server's <c>--host-whitelist</c> and <c>--cors</c>.
/// </summary>
internal static class MappedBrowserPolicy
{
    /// <exception cref="HttpProblem">A page of another site may have sent the request.</exception>
    internal static async ValueTask DemandAsync(HttpContext http)
    {
        var request = http.Request;
        if (!BrowserPolicy.IsFromBrowser(request))
        {
            return;
        }

        // No page can set this header, and browsers send it only to localhost or over TLS, which prevents DNS
        // rebinding. It stays true behind a proxy that ends TLS and replaces the Host header.
        http.Response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
        if (request.Headers["Sec-Fetch-Site"].ToString() is "same-origin" or "none")
        {
            return;
        }

        if (!BrowserPolicy.HasKnownHost(request, hosts: []) && !IsAllowedHost(http))
        {
            throw new HttpProblem(
                StatusCodes.Status421MisdirectedRequest,
                "This host name is unknown, and browsers may not use it, to prevent DNS rebinding. Use an IP address "
                    + "or HTTPS, or list the name in the application's AllowedHosts."
            );
        }

        if (BrowserPolicy.IsCrossOrigin(request))
        {
            await DemandCorsAsync(http);
            http.Response.Headers.AccessControlExposeHeaders = "etag, paxosstore-revision, paxosstore-ttl";
        }
    }

    /// <summary>The default, "*", names no host.</summary>
    private static bool IsAllowedHost(HttpContext http)
    {
        var allowed = http.RequestServices.GetRequiredService<IOptionsMonitor<HostFilteringOptions>>().CurrentValue;
        StringSegment[] named =
        [
            .. allowed.AllowedHosts.Where(host => host != "*").Select(host => new StringSegment(host)),
        ];
        return HostString.MatchesAny(http.Request.Host.Value, named);
    }

    /// <summary>
    /// The middleware of CORS only tells the browser whether the page may read the reply. A POST needs no preflight, so
    /// any page could run a transaction with the cookies of its visitor.
    /// </summary>
    private static async Task DemandCorsAsync(HttpContext http)
    {
        var services = http.RequestServices;
        var policy = http.GetEndpoint()!.Metadata.GetMetadata<ICorsMetadata>() switch
        {
            ICorsPolicyMetadata own => own.Policy,
            IEnableCorsAttribute named => await services
                .GetRequiredService<ICorsPolicyProvider>()
                .GetPolicyAsync(http, named.PolicyName),
            _ => null,
        };
        var request = http.Request;
        var advice =
            policy is null ? "Add RequireCors to MapPaxosStore; a policy of the whole application does not count."
            : !services.GetRequiredService<ICorsService>().EvaluatePolicy(http, policy).IsOriginAllowed
                ? "Add its origin to the CORS policy of MapPaxosStore."
            : HttpMethods.IsPost(request.Method) && !policy.AllowAnyMethod && !policy.Methods.Any(HttpMethods.IsPost)
                ? "Add the method POST to the CORS policy of MapPaxosStore."
            : request.Headers.Cookie.Count > 0 && !policy.SupportsCredentials
                ? "It sends cookies, so add AllowCredentials to the CORS policy of MapPaxosStore."
            : null;
        if (advice is not null)
        {
            throw new HttpProblem(
                StatusCodes.Status403Forbidden,
                $"A page of another site may not send this request. {advice} If the page is the application's own, "
                    + "its proxy must pass on the browser's Host header."
            );
        }
    }
}
