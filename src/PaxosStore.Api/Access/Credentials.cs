using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Api;

/// <summary>
/// The credentials of a client. The first non-null value is used. A client without credentials is unauthenticated.
/// </summary>
/// <param name="Token">The token issued at sign-in.</param>
/// <param name="Login">The user name and password.</param>
/// <param name="CertifiedUser">The user name from a client certificate that the web server has verified.</param>
internal sealed record Credentials(string? Token = null, Login? Login = null, string? CertifiedUser = null)
{
    private const string Bearer = "Bearer ";
    private const string CommonNameOid = "2.5.4.3";
    private const int HashDigits = 8;

    // These headers mark a request from a proxy. Its client certificate is then ignored, or every caller behind the
    // proxy would get the permissions of the proxy's user.
    private static readonly string[] ProxyHeaders = ["Forwarded", "X-Forwarded-For", "Via"];

    // Caches the common name of each certificate, which every request of a connection would otherwise parse again.
    private static readonly ConditionalWeakTable<X509Certificate2, StrongBox<string?>> CommonNames = [];

    /// <summary>
    /// Gets the secret of a long-lived token, or an empty string for the anonymous token.
    /// It takes precedence over all other credentials.
    /// </summary>
    internal string? Secret { get; init; }

    /// <summary>
    /// Gets whether <see cref="Secret"/> or <see cref="CertifiedUser"/> is a default for many clients, which this
    /// client has not sent.
    /// </summary>
    internal bool IsDefault { get; init; }

    /// <summary>Gets whether <see cref="CertifiedUser"/> counts if <see cref="Token"/> is invalid.</summary>
    internal bool FallsBackToCertificate { get; init; }

    /// <summary>Gets the API that received the credentials. It decides whether the client needs any.</summary>
    internal ClientApi Api { get; init; }

    internal bool IsNone => Token is null && Secret is null && Login is null && CertifiedUser is null;

    /// <summary>
    /// Returns a name for a client that is not authenticated: the user of its Consul token or its certificate. A token
    /// that the store does not know is named by its hash, if it is a UUID and so cannot be guessed from that.
    /// </summary>
    internal string? GetName(KvView view)
    {
        if (Secret is not { Length: > 0 } secret)
        {
            return CertifiedUser;
        }

        return TokenSecrets.FindUser(view, secret)
            ?? CertifiedUser
            ?? (Guid.TryParse(secret, out _) ? $"token:{Tokens.Id(secret)[..HashDigits]}" : null);
    }

    /// <summary>
    /// Returns the common name of the certificate's subject, or null unless there is exactly one. Subject alternative
    /// names are ignored. On a connection without <see cref="CertificateSignIn"/>, no certificate names a user.
    /// </summary>
    internal static string? GetUser(IFeatureCollection connection, X509Certificate2? certificate) =>
        certificate is null || connection.Get<CertificateSignIn>() is null
            ? null
            : CommonNames.GetValue(certificate, static certificate => new(ReadCommonName(certificate))).Value;

    /// <summary>Reads the <c>Authorization</c> header and the connection's user of a plain HTTP request.</summary>
    internal static Credentials Of(HttpContext http)
    {
        var header = http.Request.Headers.Authorization.ToString();
        var login = Login.FromBasicHeader(header);
        var token = header.Length > 0 && login is null ? RemoveBearer(header) : null;
        var lent = http.Features.Get<ConnectionUser>()?.Name;
        return new Credentials(token, login, lent ?? GetCertifiedUser(http)) { IsDefault = lent is not null };
    }

    /// <summary>Returns the token of an <c>Authorization</c> header. As in etcd, its scheme is optional.</summary>
    internal static string RemoveBearer(string header) =>
        header.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase) ? header[Bearer.Length..] : header;

    /// <summary>Returns the user whom the certificate of a plain HTTP request names, or null.</summary>
    internal static string? GetCertifiedUser(HttpContext http) => GetUser(http.Features, GetCertificate(http));

    /// <summary>
    /// Returns the certificate of a request's connection, unless somebody other than its owner has chosen the request:
    /// a client behind a proxy, or a page of another site. A browser shows its certificate for the requests of any
    /// page, so each site that <c>--cors</c> admits could otherwise write as the browser's user.
    /// </summary>
    internal static X509Certificate2? GetCertificate(HttpContext http) =>
        ProxyHeaders.Any(http.Request.Headers.ContainsKey) || BrowserPolicy.IsCrossOrigin(http.Request)
            ? null
            : http.Connection.ClientCertificate;

    private static string? ReadCommonName(X509Certificate2 certificate)
    {
        string? name = null;
        foreach (var part in certificate.SubjectName.EnumerateRelativeDistinguishedNames())
        {
            if (part.HasMultipleElements || part.GetSingleElementType().Value != CommonNameOid)
            {
                continue;
            }

            if (name is not null)
            {
                return null;
            }

            name = part.GetSingleElementValue();
        }

        return string.IsNullOrEmpty(name) ? null : name;
    }
}

/// <summary>A user name with a password.</summary>
internal sealed record Login(string User, string Password)
{
    private const string Basic = "Basic ";

    /// <summary>Reads an <c>Authorization</c> header. Returns null unless it holds a valid Basic login.</summary>
    internal static Login? FromBasicHeader(string header)
    {
        var encoded = header.StartsWith(Basic, StringComparison.OrdinalIgnoreCase) ? header[Basic.Length..] : "";
        var decoded = Base64.IsValid(encoded) ? Encoding.UTF8.GetString(Convert.FromBase64String(encoded)) : "";
        return decoded.Split(':', 2) is [var user, var password] ? new Login(user, password) : null;
    }
}
