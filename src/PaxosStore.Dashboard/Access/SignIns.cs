using System.Security.Cryptography;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Dashboard.Access;

/// <summary>The credentials that one browser has entered. All its pages share them.</summary>
internal sealed class SignIn(Credentials credentials)
{
    private volatile Credentials? _credentials = credentials;

    /// <summary>Gets the credentials, or null after the sign-in has ended.</summary>
    public Credentials? Credentials => _credentials;

    public void End() => _credentials = null;
}

/// <summary>Keeps this member's sign-ins in memory. The browser holds only a random ID, in a cookie.</summary>
internal sealed class SignIns(TimeProvider time)
{
    private const int MaxPerCaller = 32;
    private static readonly TimeSpan Lifetime = TimeSpan.FromHours(12);

    private readonly Lock _lock = new();
    private readonly OrderedDictionary<string, Entry> _byId = [];

    public SignIn? Find(HttpContext http)
    {
        lock (_lock)
        {
            return _byId.GetValueOrDefault(IdOf(http))?.SignIn is { Credentials: not null } signIn ? signIn : null;
        }
    }

    /// <summary>Replaces the browser's sign-in. A caller with too many sign-ins loses the oldest.</summary>
    public void Add(HttpContext http, string caller, SignIn signIn)
    {
        var id = RandomNumberGenerator.GetHexString(64);
        lock (_lock)
        {
            End(IdOf(http));
            var ids = _byId.Where(pair => pair.Value.Caller == caller).Select(pair => pair.Key).ToList();
            if (ids.Count >= MaxPerCaller)
            {
                End(ids[0]);
            }

            _byId.Add(id, new Entry(caller, signIn, time.CreateTimer(_ => End(id), null, Lifetime, Lifetime)));
        }

        http.Response.Cookies.Append(CookieName(http), id, CookieOptions(http));
    }

    public void Remove(HttpContext http)
    {
        End(IdOf(http));
        http.Response.Cookies.Delete(CookieName(http), CookieOptions(http));
    }

    private void End(string id)
    {
        lock (_lock)
        {
            if (_byId.Remove(id, out var entry))
            {
                entry.SignIn.End();
                entry.Expiry.Dispose();
            }
        }
    }

    private static string IdOf(HttpContext http) => http.Request.Cookies[CookieName(http)] ?? "";

    // Browsers share cookies between ports, and several members may run on one host.
    private static string CookieName(HttpContext http) => $"paxosstore-{http.Request.Host.Port}";

    private static CookieOptions CookieOptions(HttpContext http) =>
        new()
        {
            Path = DashboardEndpoints.BasePath,
            HttpOnly = true,
            SameSite = SameSiteMode.Lax,
            Secure = http.Request.Headers.Origin.ToString().StartsWith("https:", StringComparison.Ordinal),
        };

    private sealed record Entry(string Caller, SignIn SignIn, ITimer Expiry);
}
