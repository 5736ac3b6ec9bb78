using Microsoft.AspNetCore.Http;

namespace PaxosStore.Dashboard.Hosting;

/// <summary>Keeps other sites from reading, framing or driving the dashboard.</summary>
internal static class SitePolicy
{
    // MudBlazor writes its theme into a style element, so inline styles are allowed. Inline scripts are not.
    private const string ContentSecurityPolicy =
        "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; "
        + "connect-src 'self'; base-uri 'self'; form-action 'self'; frame-ancestors 'none'";

    public static void SetHeaders(HttpResponse response)
    {
        var headers = response.Headers;

        // The server's CORS settings are meant for the APIs.
        headers.AccessControlAllowOrigin = default;
        headers.AccessControlAllowMethods = default;
        headers.AccessControlAllowHeaders = default;
        headers.ContentSecurityPolicy = ContentSecurityPolicy;
        headers.XFrameOptions = "DENY";
        headers.XContentTypeOptions = "nosniff";
        headers.CacheControl = "no-store";
        headers["Referrer-Policy"] = "same-origin";
        headers["Cross-Origin-Resource-Policy"] = "same-origin";
    }

    /// <summary>Returns the reason to refuse a request, or null if there is none.</summary>
    public static string? FindViolation(HttpRequest request, IReadOnlyCollection<string> hosts)
    {
        if (!BrowserPolicy.HasKnownHost(request, hosts))
        {
            return "The dashboard does not know this host name, and refuses it to prevent DNS rebinding. "
                + "Use the member's IP address, or add the name to --host-whitelist.";
        }

        // Browsers send the origin with every WebSocket handshake and every request that is not a GET or a HEAD.
        var isPlainRead =
            (HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method))
            && request.Headers.Upgrade.Count == 0
            && request.Headers.Origin.Count == 0;
        return isPlainRead || BrowserPolicy.IsSameOrigin(request)
            ? null
            : "The dashboard accepts requests only from its own pages. A proxy must forward the Host header unchanged.";
    }
}
