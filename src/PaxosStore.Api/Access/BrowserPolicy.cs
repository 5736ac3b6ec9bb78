using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api;

/// <summary>
/// Keeps the web pages of other sites away from all HTTP ports. A browser can reach a port that only trusts its
/// network, so a page could otherwise read and write the store. Other programs are not affected.
/// </summary>
public static class BrowserPolicy
{
    /// <summary>The header that names the member or the agent that sends an HTTP health check.</summary>
    public const string ProbeHeader = "X-PaxosStore-Member";

    /// <summary>Refuses requests from other origins, and requests of browsers for unknown host names.</summary>
    /// <param name="app">The application.</param>
    /// <param name="hosts">The server's host names, besides <c>localhost</c> and IP addresses.</param>
    /// <param name="allowsOrigin">Whether the operator has opened the request's port to its origin.</param>
    public static void UseBrowserPolicy(
        this IApplicationBuilder app,
        IReadOnlyCollection<string> hosts,
        Func<HttpContext, bool>? allowsOrigin = null
    ) =>
        app.Use((http, next) => IsFromBrowser(http.Request) ? ServeAsync(http, next, hosts, allowsOrigin) : next(http));

    /// <summary>
    /// Whether a web page may have caused the request. Over plain HTTP, a page can suppress all of these headers except
    /// the user agent. Many programs begin theirs with "Mozilla/", but name no engine.
    /// </summary>
    internal static bool IsFromBrowser(HttpRequest request)
    {
        var headers = request.Headers;
        var agent = headers.UserAgent.ToString();
        var namesEngine =
            agent.Contains("Gecko", StringComparison.Ordinal) || agent.Contains("Trident/", StringComparison.Ordinal);

        // An Origin header alone does not prove a browser, because WebSocket libraries send one too. A browser's
        // handshake also has Accept-Language, which a page cannot remove.
        var isLibrarySocket = headers.SecWebSocketKey.Count > 0 && headers.AcceptLanguage.Count == 0;
        return namesEngine || headers.ContainsKey("Sec-Fetch-Site") || (headers.Origin.Count > 0 && !isLibrarySocket);
    }

    /// <summary>
    /// Whether the request names this server, and not a site that has pointed its own name here (DNS rebinding). With
    /// TLS, the certificate has already proved the name to the browser.
    /// </summary>
    internal static bool HasKnownHost(HttpRequest request, IReadOnlyCollection<string> hosts) =>
        request.IsHttps
        || IPAddress.TryParse(request.Host.Host, out _)
        || hosts.Append("localhost").Contains(request.Host.Host, StringComparer.OrdinalIgnoreCase);

    /// <summary>Compares origin and host. An https origin may arrive in plaintext from a proxy that ends TLS.</summary>
    internal static bool IsSameOrigin(HttpRequest request)
    {
        var origin = request.Headers.Origin.ToString();
        var host = request.Headers.Host.ToString();
        return origin.Equals($"https://{host}", StringComparison.OrdinalIgnoreCase)
            || (!request.IsHttps && origin.Equals($"http://{host}", StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>Whether a page of another site has sent the request.</summary>
    internal static bool IsCrossOrigin(HttpRequest request) =>
        request.Headers.Origin.Count > 0 && !IsSameOrigin(request);

    private static Task ServeAsync(
        HttpContext http,
        RequestDelegate next,
        IReadOnlyCollection<string> hosts,
        Func<HttpContext, bool>? allowsOrigin
    )
    {
        if (!HasKnownHost(http.Request, hosts))
        {
            return RefusalFormat.RefuseAsync(
                http,
                StatusCodes.Status421MisdirectedRequest,
                "This host name is unknown, and browsers may not use it, to prevent DNS rebinding. Use an IP address "
                    + "or HTTPS, or add the name to a server's --host-whitelist. A proxy must pass on the browser's "
                    + "Host header."
            );
        }

        // Browsers send the origin with every WebSocket handshake, every request that is not a GET, and every GET whose
        // reply another site wants to read.
        if (IsCrossOrigin(http.Request) && allowsOrigin?.Invoke(http) != true)
        {
            return RefusalFormat.RefuseAsync(
                http,
                StatusCodes.Status403Forbidden,
                "Pages of other sites may not use this port. To open a server's etcd API to a site, name it in --cors."
            );
        }

        // A page of another site can load a reply as a script or an image, and the browser sends no Origin for that.
        // This header makes the browser block such a load.
        http.Response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
        return next(http);
    }
}
