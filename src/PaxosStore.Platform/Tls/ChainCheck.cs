using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Platform.Tls;

/// <summary>Decides for servers and clients alike whether the other side has a valid certificate.</summary>
/// <remarks>
/// Only the runtime validates a path, and without the network. It tries one path, from the first issuer whose name
/// fits. So after a refusal it is asked again for each trusted CA, which admits the second of two CAs of one name.
/// </remarks>
internal static class ChainCheck
{
    /// <summary>The extended key usage of the side that has opened the connection.</summary>
    public const string ClientUse = "1.3.6.1.5.5.7.3.2";

    /// <summary>The extended key usage of the side that has accepted the connection.</summary>
    public const string ServerUse = "1.3.6.1.5.5.7.3.1";

    /// <summary>Begins the message of the exception with which a client's handshake fails.</summary>
    public const string ServerRefused = "the server's certificate is refused: ";

    private const string AnyUse = "2.5.29.37.0";
    private const string OutOfDate = "it or one of its CAs is expired or not valid yet (is the clock right?)";
    private const string UnknownIssuer = "it was not issued by a CA in the trusted CA file";
    private const string WeakSignature =
        "it or one of its CAs is signed with MD5 or SHA-1: issue it again with SHA-256";

    /// <summary>Creates a client's options. A refusal fails the handshake with its reason.</summary>
    /// <param name="authorities">The trusted CAs, or null for those of the system.</param>
    public static SslClientAuthenticationOptions CreateClientOptions(X509Certificate2Collection? authorities = null) =>
        new()
        {
            CertificateChainPolicy = OfflineChain.CreatePolicy(authorities),
            RemoteCertificateValidationCallback = ValidateServer,
        };

    /// <summary>Returns the path from a valid certificate to its trusted CA, or else the reason to refuse it.</summary>
    /// <param name="certificate">The remote certificate.</param>
    /// <param name="chain">What the runtime has built for it, with a policy of <see cref="OfflineChain"/>.</param>
    /// <param name="isValid">Whether the runtime has found no error.</param>
    /// <param name="use"><see cref="ClientUse"/> or <see cref="ServerUse"/>.</param>
    public static (X509Certificate2[]? Path, string? Refusal) Judge(
        X509Certificate2 certificate,
        X509Chain chain,
        bool isValid,
        string use
    )
    {
        if (FindRefusal(chain, isValid) is not { } refusal)
        {
            return ([.. chain.ChainElements.Select(element => element.Certificate)], null);
        }

        foreach (var policy in NarrowPolicies(certificate, chain.ChainPolicy, use))
        {
            using var narrow = new X509Chain { ChainPolicy = policy };
            if (FindRefusal(narrow, narrow.Build(certificate)) is null)
            {
                return ([.. narrow.ChainElements.Select(element => element.Certificate)], null);
            }
        }

        return (null, refusal);
    }

    public static bool AreSame(X509Certificate2 one, X509Certificate2 other) =>
        one.RawDataMemory.Span.SequenceEqual(other.RawDataMemory.Span);

    /// <summary>Returns why a server's certificate is not for this name or address, or null.</summary>
    public static string? FindHostMismatch(X509Certificate2 certificate, string host) =>
        HasHost(certificate, host) ? null : $"it is not valid for {host} (subjectAltName)";

    /// <summary>Whether the alternative names cover a host. As in Go, the common name does not count.</summary>
    public static bool HasHost(X509Certificate2 certificate, string host)
    {
        try
        {
            // A certificate's addresses have no zone, as in fe80::1%eth0.
            return certificate.MatchesHostname(host.Split('%')[0], allowWildcards: true, allowCommonName: false);
        }
        catch (Exception e) when (e is ArgumentException or CryptographicException)
        {
            // The host is no valid name, or the certificate's names are malformed.
            return false;
        }
    }

    /// <summary>Throws, because the exception for a result of false would not tell the cause.</summary>
    private static bool ValidateServer(object sender, X509Certificate? shown, X509Chain? chain, SslPolicyErrors errors)
    {
        if (shown is not X509Certificate2 certificate || chain is null || sender is not SslStream stream)
        {
            throw new AuthenticationException(ServerRefused + "the server sent none");
        }

        // The runtime's verdict on the host stands only together with its verdict on the first path.
        var isValid = errors is SslPolicyErrors.None or SslPolicyErrors.RemoteCertificateNameMismatch;
        var refusal = Judge(certificate, chain, isValid, ServerUse).Refusal
            ?? (errors == SslPolicyErrors.None ? null : FindHostMismatch(certificate, stream.TargetHostName));
        return refusal is null ? true : throw new AuthenticationException(ServerRefused + refusal);
    }

    /// <summary>Returns a policy for each trusted CA that the other side's certificates name.</summary>
    private static IEnumerable<X509ChainPolicy> NarrowPolicies(
        X509Certificate2 certificate,
        X509ChainPolicy policy,
        string use
    )
    {
        var issuers = policy.ExtraStore.Append(certificate).Select(shown => shown.Issuer).ToHashSet();
        foreach (var authority in policy.CustomTrustStore.Where(trusted => issuers.Contains(trusted.Subject)))
        {
            var narrow = policy.Clone();
            narrow.CustomTrustStore.Clear();
            narrow.CustomTrustStore.Add(authority);

            // With the CA's own issuer at hand, the path would go on to a root that is not trusted.
            narrow.ExtraStore.Clear();
            narrow.ExtraStore.AddRange(policy.ExtraStore.Where(shown => shown.Subject != authority.Issuer).ToArray());
            yield return narrow;

            // To the runtime, anyExtendedKeyUsage is a usage like all others. A usage can't be removed from a policy,
            // and a new policy would lack the further checks that an application may have asked for.
            if (
                policy
                    is {
                        RevocationMode: X509RevocationMode.NoCheck,
                        CertificatePolicy: [],
                        VerificationTimeIgnored: true
                    }
                && policy.ApplicationPolicy is [var only]
                && only.Value == use
            )
            {
                var lenient = OfflineChain.CreatePolicy([authority]);
                lenient.ExtraStore.AddRange(narrow.ExtraStore);
                lenient.ApplicationPolicy.Add(new Oid(AnyUse));
                yield return lenient;
            }
        }
    }

    private static string? FindRefusal(X509Chain chain, bool isValid)
    {
        if (chain.ChainElements.SkipLast(1).Any(element => IsWeak(element.Certificate)))
        {
            return WeakSignature;
        }

        var flaws = chain.ChainStatus.Select(flaw => Describe(flaw, chain)).Distinct();
        return isValid || EndsAtAuthority(chain) ? null : string.Join(", and ", flaws.DefaultIfEmpty("it is invalid"));
    }

    /// <summary>
    /// Whether the signature uses MD5 or SHA-1. OpenSSL still accepts them here, but an attacker can use a hash
    /// collision to move such a signature to a forged certificate.
    /// </summary>
    private static bool IsWeak(X509Certificate2 certificate) =>
        certificate.SignatureAlgorithm.Value
            is "1.2.840.113549.1.1.4"
                or "1.2.840.113549.1.1.5"
                or "1.2.840.10045.4.1"
                or "1.2.840.10040.4.3"
                or "1.3.14.3.2.29";

    /// <summary>
    /// Whether the chain's only flaw is that it ends at a trusted certificate that is no root. The runtime has then
    /// checked all but that certificate's dates.
    /// </summary>
    private static bool EndsAtAuthority(X509Chain chain) =>
        chain is { ChainStatus.Length: > 0, ChainElements: [.., var last] }
        && Array.TrueForAll(chain.ChainStatus, flaw => flaw.Status == X509ChainStatusFlags.PartialChain)
        && IsTrusted(last.Certificate, chain.ChainPolicy)
        && IsCurrent(last.Certificate);

    private static bool IsTrusted(X509Certificate2 certificate, X509ChainPolicy policy) =>
        policy.TrustMode == X509ChainTrustMode.CustomRootTrust
        && policy.CustomTrustStore.Any(authority => AreSame(authority, certificate));

    private static bool IsCurrent(X509Certificate2 certificate)
    {
        var now = TimeProvider.System.GetUtcNow();
        return certificate.NotBefore.ToUniversalTime() <= now && now <= certificate.NotAfter.ToUniversalTime();
    }

    private static string Describe(X509ChainStatus flaw, X509Chain chain) =>
        flaw.Status switch
        {
            X509ChainStatusFlags.NotTimeValid => OutOfDate,
            X509ChainStatusFlags.UntrustedRoot or X509ChainStatusFlags.PartialChain => DescribeEnd(chain),
            X509ChainStatusFlags.NotSignatureValid when chain.ChainElements.Count == 1 => DescribeEnd(chain),
            X509ChainStatusFlags.NotSignatureValid => $"{UnknownIssuer}: the one of that name has another key",
            X509ChainStatusFlags.NotValidForUsage =>
                "it or one of its CAs is not valid for this use (extended key usage)",
            X509ChainStatusFlags.InvalidBasicConstraints =>
                "one of its issuers is no CA, or allows fewer CAs below it (basic constraints, key usage, path length)",
            X509ChainStatusFlags.HasNotSupportedCriticalExtension =>
                "it or one of its CAs has an unknown critical extension",
            X509ChainStatusFlags.HasNotPermittedNameConstraint or X509ChainStatusFlags.HasExcludedNameConstraint =>
                "one of its CAs may not vouch for its hosts, addresses or common name (name constraints)",
            var other => $"{other} ({flaw.StatusInformation.Trim()})",
        };

    /// <summary>Returns why the chain does not end at a trusted CA.</summary>
    private static string DescribeEnd(X509Chain chain)
    {
        var (policy, last) = (chain.ChainPolicy, chain.ChainElements[^1].Certificate);
        if (policy.TrustMode != X509ChainTrustMode.CustomRootTrust)
        {
            return "it was not issued by a trusted CA";
        }

        if (IsTrusted(last, policy) && !IsCurrent(last))
        {
            return OutOfDate;
        }

        return last.Subject == last.Issuer && policy.CustomTrustStore.Any(trusted => trusted.Subject == last.Issuer)
            ? $"{UnknownIssuer}, or has that CA's subject and so counts as self-signed: give it a subject of its own"
            : UnknownIssuer;
    }
}
