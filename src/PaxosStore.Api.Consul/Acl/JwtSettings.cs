using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Microsoft.IdentityModel.Tokens;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>The <c>Config</c> of an auth method of the type <c>jwt</c>.</summary>
internal sealed class JwtSettings
{
    // HMAC is left out on purpose. Its secret would be the issuer's public key, so anybody could sign a JWT.
    private static readonly string[] KnownAlgorithms =
    [
        "RS256",
        "RS384",
        "RS512",
        "PS256",
        "PS384",
        "PS512",
        "ES256",
        "ES384",
        "ES512",
    ];

    private JwtSettings() { }

    internal SecurityKey[] Keys { get; private set; } = [];

    internal Uri? JwksUrl { get; private set; }

    /// <summary>The only CAs that <see cref="JwksUrl"/> may have, or none for those of the system.</summary>
    internal X509Certificate2Collection JwksAuthorities { get; } = [];

    internal string[] Algorithms { get; private set; } = KnownAlgorithms;

    internal string[] Audiences { get; private set; } = [];

    /// <summary>The required issuer, or nothing for any.</summary>
    internal string Issuer { get; private set; } = "";

    /// <summary>The name or JSON pointer of a claim, by its name in binding rules.</summary>
    internal Dictionary<string, string> ValueClaims { get; } = [];

    /// <inheritdoc cref="ValueClaims"/>
    internal Dictionary<string, string> ListClaims { get; } = [];

    /// <summary>How long a JWT without an end is valid.</summary>
    internal TimeSpan ExpirationLeeway { get; private set; } = TimeSpan.FromSeconds(150);

    /// <summary>How long a JWT without a start is valid.</summary>
    internal TimeSpan NotBeforeLeeway { get; private set; } = TimeSpan.FromSeconds(150);

    internal TimeSpan ClockSkew { get; private set; } = TimeSpan.FromMinutes(1);

    /// <summary>Reads the settings. As in Consul, names ignore case, and one item can stand for a list.</summary>
    /// <exception cref="ConsulException">The settings are invalid.</exception>
    internal static JwtSettings Parse(JsonElement? config)
    {
        var settings = new JwtSettings();
        var fields = config is { ValueKind: JsonValueKind.Object } json ? json.EnumerateObject().ToList() : [];
        foreach (
            var field in fields.Where(field => field.Value.GetRawText() is not ("null" or "false" or "\"\"" or "[]"))
        )
        {
            try
            {
                settings.Set(field.Name, field.Value);
            }
            catch (Exception e) when (e is FormatException or InvalidOperationException or CryptographicException)
            {
                throw Invalid($"error checking {field.Name}: {e.Message}");
            }
        }

        return settings switch
        {
            { Keys: [], JwksUrl: null } or { Keys: not [], JwksUrl: not null } => throw Invalid(
                "exactly one of 'JWTValidationPubKeys' and 'JWKSURL' must be set in Config"
            ),
            { JwksUrl: null, JwksAuthorities.Count: > 0 } => throw Invalid("'JWKSCACert' needs 'JWKSURL'"),
            _ => settings,
        };
    }

    internal static ConsulException Invalid(string reason) =>
        ConsulException.ServerError("Invalid Auth Method: " + reason);

    /// <summary>Returns the items of an array, or else the value itself.</summary>
    internal static JsonElement[] ToItems(JsonElement value) =>
        value.ValueKind == JsonValueKind.Array ? [.. value.EnumerateArray()] : [value];

    private static string ToText(JsonElement value) =>
        value.ValueKind == JsonValueKind.String ? value.GetString()! : throw new FormatException("expected a string");

    private static string[] ToTexts(JsonElement value) => Array.ConvertAll(ToItems(value), ToText);

    /// <summary>A number counts nanoseconds. Zero selects the default, and a negative time no leeway.</summary>
    private static TimeSpan ToLeeway(JsonElement value, TimeSpan fallback)
    {
        var text = value.ToString();
        if (long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var nanoseconds))
        {
            return nanoseconds == 0 ? fallback : new TimeSpan(Math.Max(0, nanoseconds) / TimeSpan.NanosecondsPerTick);
        }

        var leeway = GoSyntax.ParseDuration(text) ?? throw new FormatException("expected a time such as \"30s\"");
        return leeway == TimeSpan.Zero ? fallback : new TimeSpan(Math.Max(0, leeway.Ticks));
    }

    private static SecurityKey ToPublicKey(string pem)
    {
        var key = (PemEncoding.TryFind(pem, out var fields) ? pem[fields.Label] : "") switch
        {
            "PUBLIC KEY" => PublicKey.CreateFromSubjectPublicKeyInfo(
                Convert.FromBase64String(pem[fields.Base64Data]),
                out _
            ),
            "CERTIFICATE" => ReadCertifiedKey(),
            _ => throw new FormatException("expected a public key or a certificate in PEM"),
        };
        return key.GetRSAPublicKey() is { } rsa
            ? new RsaSecurityKey(rsa)
            : new ECDsaSecurityKey(
                key.GetECDsaPublicKey() ?? throw new FormatException("expected a key for RSA or ECDSA")
            );

        PublicKey ReadCertifiedKey()
        {
            using var certificate = X509Certificate2.CreateFromPem(pem);
            return certificate.PublicKey;
        }
    }

    private static void AddMappings(Dictionary<string, string> claims, JsonElement value)
    {
        foreach (var mapping in ToItems(value).SelectMany(map => map.EnumerateObject()))
        {
            if (!claims.TryAdd(ToText(mapping.Value), mapping.Name))
            {
                throw new FormatException($"several claims map to \"{mapping.Value}\"");
            }
        }
    }

    private void Set(string name, JsonElement value)
    {
        switch (name.ToLowerInvariant())
        {
            case "jwtvalidationpubkeys":
                Keys = Array.ConvertAll(ToTexts(value), ToPublicKey);
                break;
            case "jwksurl":
                JwksUrl =
                    Uri.TryCreate(ToText(value), UriKind.Absolute, out var url) && url.Scheme is "http" or "https"
                        ? url
                        : throw new FormatException("expected a URL with http or https");
                break;
            case "jwkscacert":
                JwksAuthorities.ImportFromPem(ToText(value));
                if (JwksAuthorities.Count == 0)
                {
                    throw new FormatException("expected certificates in PEM");
                }

                break;
            case "jwtsupportedalgs":
                Algorithms = ToTexts(value);
                if (Algorithms.Length == 0 || Algorithms.Except(KnownAlgorithms).Any())
                {
                    throw new FormatException($"expected some of {string.Join(", ", KnownAlgorithms)}");
                }

                break;
            case "boundaudiences":
                Audiences = ToTexts(value);
                break;
            case "boundissuer":
                Issuer = ToText(value);
                break;
            case "claimmappings":
                AddMappings(ValueClaims, value);
                break;
            case "listclaimmappings":
                AddMappings(ListClaims, value);
                break;
            case "expirationleeway":
                ExpirationLeeway = ToLeeway(value, ExpirationLeeway);
                break;
            case "notbeforeleeway":
                NotBeforeLeeway = ToLeeway(value, NotBeforeLeeway);
                break;
            case "clockskewleeway":
                ClockSkew = ToLeeway(value, ClockSkew);
                break;
            case "oidcdiscoveryurl" or "oidcdiscoverycacert":
                throw new FormatException("PaxosStore does no discovery: set JWKSURL to the issuer's jwks_uri");
            default:
                throw new FormatException("the type jwt has no such setting");
        }
    }
}
