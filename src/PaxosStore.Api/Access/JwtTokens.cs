using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Creates and validates JSON Web Tokens, which are not stored in the replicated state. A token contains the user name,
/// the auth revision and the store's incarnation. It is valid until it expires, until its user is deleted or gets a new
/// password, until authentication is disabled, or until the store is restored.
/// </summary>
internal sealed class JwtTokens
{
    private const string UserClaim = "username";
    private const string RevisionClaim = "revision";
    private const string IncarnationClaim = "incarnation";
    private static readonly TimeSpan DefaultTtl = TimeSpan.FromMinutes(5);
    private static readonly string[] Methods =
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
        "HS256",
        "HS384",
        "HS512",
    ];

    private readonly JsonWebTokenHandler _handler = new() { SetDefaultTimesOnTokenCreation = false };
    private readonly SigningCredentials? _signingCredentials;
    private readonly TokenValidationParameters _validationParameters;
    private readonly TimeSpan _ttl;
    private readonly TimeProvider _time;

    private JwtTokens(string method, SecurityKey? privateKey, SecurityKey publicKey, TimeSpan ttl, TimeProvider time)
    {
        _ttl = ttl;
        _time = time;
        _signingCredentials = privateKey is null ? null : new SigningCredentials(privateKey, method);
        _validationParameters = new TokenValidationParameters
        {
            // Accept only one algorithm, so that an attacker cannot use the public key as an HMAC secret.
            ValidAlgorithms = [method],
            IssuerSigningKey = publicKey,
            ValidateIssuer = false,
            ValidateAudience = false,
            RequireExpirationTime = true,
            LifetimeValidator = (_, expires, _, _) => expires is { } end && end > time.GetUtcNow().UtcDateTime,
        };
    }

    /// <summary>Parses <see cref="CommonOptions.AuthToken"/>. Returns null for simple tokens.</summary>
    /// <exception cref="FormatException">The option is invalid.</exception>
    internal static JwtTokens? Parse(string option, TimeProvider time)
    {
        var parts = option.Split(',', StringSplitOptions.TrimEntries);
        if (option == "simple")
        {
            return null;
        }

        if (parts[0] != "jwt")
        {
            throw new FormatException(
                "the value is neither 'simple' nor 'jwt,sign-method=METHOD,pub-key=FILE,priv-key=FILE,ttl=10m'"
            );
        }

        var settings = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var part in parts[1..])
        {
            var separator = part.IndexOf('=', StringComparison.Ordinal);
            var name = separator > 0 ? part[..separator] : part;
            var value = separator > 0 ? part[(separator + 1)..] : "";
            if (name is not ("sign-method" or "pub-key" or "priv-key" or "ttl") || value.Length == 0)
            {
                throw new FormatException(
                    $"'{name}' is not one of sign-method=METHOD, pub-key=FILE, priv-key=FILE, ttl=TIME"
                );
            }

            if (!settings.TryAdd(name, value))
            {
                throw new FormatException($"{name} is specified twice");
            }
        }

        var method = settings.GetValueOrDefault("sign-method")
            ?? throw new FormatException("sign-method is missing, such as sign-method=RS256");
        if (!Methods.Contains(method))
        {
            throw new FormatException($"sign-method: '{method}' is not one of {string.Join(", ", Methods)}");
        }

        var priv = settings.TryGetValue("priv-key", out var privFile)
            ? LoadKey(method, privFile, isPrivate: true)
            : null;
        var pub = settings.TryGetValue("pub-key", out var pubFile) ? LoadKey(method, pubFile, isPrivate: false) : priv;
        if (pub is null)
        {
            throw new FormatException("pub-key or priv-key is missing");
        }

        if (priv is not null && !IsKeyPair(method, priv, pub))
        {
            throw new FormatException($"{pubFile ?? "pub-key"} and {privFile} are not a key pair");
        }

        return new JwtTokens(
            method,
            priv,
            pub,
            settings.TryGetValue("ttl", out var text) ? ParseTtl(text) : DefaultTtl,
            time
        );
    }

    /// <summary>Creates a signed token.</summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.AuthFailed"/>: this member has only the public key.
    /// </exception>
    internal string Create(string user, long revision, ulong incarnation) =>
        _handler.CreateToken(
            new SecurityTokenDescriptor
            {
                Claims = new Dictionary<string, object>
                {
                    [UserClaim] = user,
                    [RevisionClaim] = revision,
                    [IncarnationClaim] = $"{incarnation:x}",
                },
                Expires = (_time.GetUtcNow() + _ttl).UtcDateTime,
                SigningCredentials = _signingCredentials ?? throw new KvException(KvErrorCode.AuthFailed),
            }
        );

    /// <summary>
    /// Returns the caller of a token, or null when the signature is invalid, the token has expired, or another store
    /// issued it.
    /// </summary>
    internal async ValueTask<Caller?> ReadAsync(string token, ClusterMetadata cluster)
    {
        var result = await _handler.ValidateTokenAsync(token, _validationParameters);
        if (!result.IsValid || result.SecurityToken is not JsonWebToken read)
        {
            return null;
        }

        if (!read.TryGetPayloadValue<string>(UserClaim, out var user) || string.IsNullOrEmpty(user))
        {
            return null;
        }

        return IsFor(cluster, read) && read.TryGetPayloadValue<long>(RevisionClaim, out var revision)
            ? new Caller(user, revision)
            : null;
    }

    private bool IsFor(ClusterMetadata cluster, JsonWebToken token)
    {
        if (token.TryGetPayloadValue<string>(IncarnationClaim, out var issuer))
        {
            return issuer != "0" && (issuer == $"{cluster.Incarnation:x}" || issuer == $"{cluster.MigratedFrom:x}");
        }

        // The token names no incarnation, so this store did not sign it. Accept it only if the store was migrated from
        // etcd, whose tokens have none, or if an external issuer holds the private key.
        return cluster.MigratedFrom == ClusterMetadata.ForeignIncarnation || _signingCredentials is null;
    }

    /// <summary>Returns whether the two keys form a pair.</summary>
    /// <exception cref="FormatException">A key is too short for the method.</exception>
    private static bool IsKeyPair(string method, SecurityKey privateKey, SecurityKey publicKey)
    {
        var sample = "check"u8.ToArray();
        try
        {
            using var signer = privateKey.CryptoProviderFactory.CreateForSigning(
                privateKey,
                method,
                cacheProvider: false
            );
            using var verifier = publicKey.CryptoProviderFactory.CreateForVerifying(
                publicKey,
                method,
                cacheProvider: false
            );
            return verifier.Verify(sample, signer.Sign(sample));
        }
        catch (ArgumentOutOfRangeException)
        {
            throw new FormatException($"a key is too short for {method}");
        }
    }

    private static SecurityKey LoadKey(string method, string file, bool isPrivate)
    {
        try
        {
            if (method[0] == 'H')
            {
                return new SymmetricSecurityKey(TextFile.ReadBytes(file));
            }

            var pem = TextFile.Read(file);
            if (!isPrivate && pem.Contains("-----BEGIN CERTIFICATE-----", StringComparison.Ordinal))
            {
                using var certificate = X509Certificate2.CreateFromPem(pem);
                pem = PemEncoding.WriteString("PUBLIC KEY", certificate.PublicKey.ExportSubjectPublicKeyInfo());
            }

            if (method[0] == 'E')
            {
                var ecdsa = ECDsa.Create();
                ecdsa.ImportFromPem(pem);
                if (isPrivate)
                {
                    _ = ecdsa.ExportParameters(includePrivateParameters: true);
                }

                return new ECDsaSecurityKey(ecdsa);
            }

            var rsa = RSA.Create();
            rsa.ImportFromPem(pem);
            if (isPrivate)
            {
                _ = rsa.ExportParameters(includePrivateParameters: true);
            }

            return new RsaSecurityKey(rsa);
        }
        catch (Exception e)
            when (e is IOException or UnauthorizedAccessException or ArgumentException or CryptographicException)
        {
            throw new FormatException(
                $"{file} contains no {(isPrivate ? "private" : "public")} key for {method} ({e.Message})",
                e
            );
        }
    }

    private static TimeSpan ParseTtl(string text) =>
        GoSyntax.ParseDuration(text) is { TotalSeconds: >= 1, TotalHours: < 1e7 } ttl
            ? ttl
            : throw new FormatException($"ttl: '{text}' is invalid; expected a time such as 300s, 10m or 1h");
}
