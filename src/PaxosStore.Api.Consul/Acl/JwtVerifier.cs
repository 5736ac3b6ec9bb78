using System.Globalization;
using System.Text.Json;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>Checks the JWTs of one auth method, and maps their claims. Thread-safe.</summary>
internal sealed class JwtVerifier(JwtSettings settings, TimeProvider time)
{
    /// <summary>How long a key that the issuer has withdrawn is still accepted.</summary>
    internal static readonly TimeSpan MaxKeyAge = TimeSpan.FromMinutes(5);

    /// <summary>Anybody can send a JWT with an unknown key, so this limits the requests to the issuer.</summary>
    internal static readonly TimeSpan MinKeyAge = TimeSpan.FromSeconds(1);

    private static readonly JsonWebTokenHandler Handler = new();

    // The library's shared cache would keep every key that any auth method ever had.
    private static readonly CryptoProviderFactory Providers = new() { CacheSignatureProviders = false };

    private readonly JwksSource? _jwks = settings.JwksUrl is { } url ? new(url, settings.JwksAuthorities, time) : null;

    internal JwtSettings Settings => settings;

    internal static ConsulException Refusal(string reason) => ConsulException.Forbidden("Login refused: " + reason);

    /// <summary>Returns why this member can't get the issuer's keys, or null if it can.</summary>
    internal async Task<string?> FindKeyProblemAsync(CancellationToken cancellation) =>
        (await GetKeysAsync(MinKeyAge, cancellation)).Problem;

    /// <exception cref="ConsulException">The JWT is not valid, or the issuer's keys are missing.</exception>
    internal async Task<LoginClaims> VerifyAsync(string jwt, CancellationToken cancellation)
    {
        var keys = await GetKeysAsync(MaxKeyAge, cancellation);
        var token = await ReadSignedAsync(jwt, keys);

        // The issuer may have rotated its keys since they were cached, so fetch them again before refusing the JWT.
        if (token is null && await GetKeysAsync(MinKeyAge, cancellation) is var newer && newer != keys)
        {
            keys = newer;
            token = await ReadSignedAsync(jwt, keys);
        }

        if (token is null)
        {
            throw keys.Problem is { } problem
                ? ConsulException.ServerError($"This server cannot check the JWT: {problem}")
                : Refusal("the JWT has no valid signature by a key and an algorithm of the auth method");
        }

        var fault = FindTimeFault(token) ?? FindPartyFault(token);
        return fault is null ? MapClaims(token) : throw Refusal(fault);
    }

    /// <summary>Finds a claim by its name, or by a JSON pointer, which starts with a slash.</summary>
    private static JsonElement? FindClaim(JsonElement payload, string claim)
    {
        var path = claim.StartsWith('/')
            ? claim.Split('/').Skip(1).Select(step => step.Replace("~1", "/").Replace("~0", "~"))
            : [claim];
        foreach (var step in path)
        {
            if (payload.ValueKind == JsonValueKind.Object && payload.TryGetProperty(step, out var member))
            {
                payload = member;
            }
            else if (
                payload.ValueKind == JsonValueKind.Array
                && int.TryParse(step, NumberStyles.None, CultureInfo.InvariantCulture, out var index)
                && index < payload.GetArrayLength()
            )
            {
                payload = payload[index];
            }
            else
            {
                return null;
            }
        }

        return payload.ValueKind == JsonValueKind.Null ? null : payload;
    }

    private static string ToText(JsonElement value, string claim) =>
        value.ValueKind switch
        {
            JsonValueKind.String => value.GetString()!,
            JsonValueKind.Number when value.TryGetDecimal(out var number) && decimal.IsInteger(number) =>
                number.ToString("0", CultureInfo.InvariantCulture),
            JsonValueKind.Number or JsonValueKind.True or JsonValueKind.False => value.GetRawText(),
            _ => throw Refusal($"the claim '{claim}' has a value that is no string, number or Boolean"),
        };

    private async Task<IssuerKeys> GetKeysAsync(TimeSpan maxAge, CancellationToken cancellation) =>
        _jwks is null
            ? new IssuerKeys(settings.Keys, Problem: null)
            : await _jwks.GetAsync(maxAge).WaitAsync(cancellation);

    /// <summary>Returns null unless one of the keys has signed the JWT. Consul has its own rules for claims.</summary>
    private async Task<JsonWebToken?> ReadSignedAsync(string jwt, IssuerKeys keys)
    {
#pragma warning disable CA5404 // VerifyAsync checks the times, the audience and the issuer.
        var parameters = new TokenValidationParameters
        {
            RequireSignedTokens = true,
            IssuerSigningKeys = keys.Keys,
            ValidAlgorithms = settings.Algorithms,
            CryptoProviderFactory = Providers,
            ValidateLifetime = false,
            ValidateAudience = false,
            ValidateIssuer = false,
        };
#pragma warning restore CA5404
        var result = await Handler.ValidateTokenAsync(jwt.Trim(), parameters);

        // No extension is understood, so a critical one makes the signature invalid (RFC 7515, section 4.1.11).
        return
            result is { IsValid: true, SecurityToken: JsonWebToken token }
            && !token.TryGetHeaderValue<object>("crit", out _)
            ? token
            : null;
    }

    /// <summary>As in Consul, a missing start or end follows from the other times.</summary>
    private string? FindTimeFault(JsonWebToken token)
    {
        var now = time.GetUtcNow().UtcDateTime;
        var (issued, start, end) = (FromNow(token.IssuedAt), FromNow(token.ValidFrom), FromNow(token.ValidTo));
        var latestStart = issued is null || start > issued ? start : issued;
        return (
            Start: latestStart ?? (end - settings.NotBeforeLeeway),
            End: end ?? (latestStart + settings.ExpirationLeeway)
        ) switch
        {
            { End: null } => "the JWT has none of the claims exp, nbf and iat",
            var valid when valid.End < -settings.ClockSkew => "the JWT has expired",
            var valid when valid.Start > settings.ClockSkew => "the JWT is not valid yet",
            _ => null,
        };

        TimeSpan? FromNow(DateTime moment) => moment == DateTime.MinValue ? null : moment - now;
    }

    private string? FindPartyFault(JsonWebToken token)
    {
        if (settings.Issuer.Length > 0 && token.Issuer != settings.Issuer)
        {
            return "the issuer of the JWT is not the BoundIssuer";
        }

        // A JWT with an audience is meant for another service, unless the method names that audience.
        var isForUs =
            settings.Audiences.Length == 0
                ? !token.Audiences.Any()
                : token.Audiences.Intersect(settings.Audiences).Any();
        return isForUs ? null : "the audience of the JWT is not among the BoundAudiences";
    }

    private LoginClaims MapClaims(JsonWebToken token)
    {
        var payload = JsonElement.Parse(Base64UrlEncoder.DecodeBytes(token.EncodedPayload));
        return new LoginClaims(
            Map(settings.ValueClaims, ToText),
            Map(settings.ListClaims, (list, claim) =>
                Array.ConvertAll(JwtSettings.ToItems(list), item => ToText(item, claim))
            )
        );

        Dictionary<string, T> Map<T>(Dictionary<string, string> mappings, Func<JsonElement, string, T> convert) =>
            mappings
                .Select(mapping => (Name: mapping.Key, Claim: mapping.Value, Value: FindClaim(payload, mapping.Value)))
                .Where(found => found.Value is not null)
                .ToDictionary(found => found.Name, found => convert(found.Value!.Value, found.Claim));
    }
}

/// <summary>Keeps a verifier for each auth method in use, and with it the issuer's keys. Thread-safe.</summary>
internal sealed class JwtVerifiers(TimeProvider time)
{
    private readonly Dictionary<AclAuthMethod, JwtVerifier> _known = [];
    private readonly Lock _gate = new();

    internal JwtVerifier Get(CatalogView records, Recorded<AclAuthMethod> method)
    {
        lock (_gate)
        {
            if (_known.TryGetValue(method.Record, out var verifier))
            {
                return verifier;
            }

            foreach (
                var outdated in _known.Keys.Where(known => records.AuthMethod(known.Name)?.Record != known).ToList()
            )
            {
                _known.Remove(outdated);
            }

            return _known[method.Record] = new JwtVerifier(JwtSettings.Parse(AuthMethodInfo.From(method).Config), time);
        }
    }
}
