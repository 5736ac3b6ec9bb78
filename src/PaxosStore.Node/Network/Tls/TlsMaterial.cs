using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Platform.Tls;

namespace PaxosStore.Node.Network.Tls;

/// <summary>The parsed TLS files of the client ports or the peer port, all read at the same time.</summary>
public sealed class TlsMaterial
{
    private readonly HashSet<string>? _authorityIds;
    private volatile bool _needsClientsIntermediates;

    private TlsMaterial(
        SslStreamCertificateContext context,
        X509Certificate2Collection intermediates,
        X509Certificate2Collection? authorities,
        RevocationList revoked
    )
    {
        Context = context;
        Intermediates = intermediates;
        Authorities = authorities;
        Revoked = revoked;
        _authorityIds = authorities?.Select(IdentifyAuthority).ToHashSet(StringComparer.Ordinal);
    }

    /// <summary>The certificate of this member, with its private key.</summary>
    public X509Certificate2 Certificate => Context.TargetCertificate;

    /// <summary>The certificate with its intermediates, as handshakes send it.</summary>
    public SslStreamCertificateContext Context { get; }

    /// <summary>
    /// Whether clients may resume their TLS sessions. A resumed session has the client's certificate but not its
    /// intermediate CAs, and .NET checks the chain again. A client that needs them could not connect again.
    /// </summary>
    public bool AllowsResumption => !_needsClientsIntermediates;

    /// <summary>The time at which the first certificate of this member's chain expires.</summary>
    internal DateTimeOffset Expiry => Intermediates.Append(Certificate).Min(certificate => certificate.NotAfter);

    /// <summary>
    /// The time at which the CA of this member's certificate expires, or else the last trusted CA; null without CAs.
    /// </summary>
    internal DateTimeOffset? AuthorityExpiry =>
        Authorities
            ?.MaxBy(authority =>
                (authority.Subject == (Intermediates.LastOrDefault() ?? Certificate).Issuer, authority.NotAfter)
            )
            ?.NotAfter;

    /// <summary>The intermediate certificates of this member's chain.</summary>
    internal X509Certificate2Collection Intermediates { get; }

    /// <summary>The trusted CAs, or null if none are configured.</summary>
    internal X509Certificate2Collection? Authorities { get; }

    /// <summary>Revoked certificates.</summary>
    internal RevocationList Revoked { get; }

    /// <summary>Returns an ID of a CA that stays the same when its certificate is renewed.</summary>
    internal static string IdentifyAuthority(X509Certificate2 authority) =>
        Convert.ToBase64String(SHA256.HashData([.. authority.SubjectName.RawData, .. authority.GetPublicKey()]));

    /// <summary>Whether a CA is trusted. Without a CA file, the system's trust store has decided.</summary>
    internal bool Trusts(string authorityId) => _authorityIds?.Contains(authorityId) ?? true;

    /// <summary>Notes the path from a client's certificate to its trusted CA.</summary>
    internal void OnAdmitted(X509Certificate2[] path)
    {
        var known = Intermediates.Concat(Authorities ?? []);
        if (path.Skip(1).SkipLast(1).Any(link => !known.Any(own => ChainCheck.AreSame(own, link))))
        {
            _needsClientsIntermediates = true;
        }
    }

    /// <summary>Parses the files.</summary>
    /// <exception cref="MemberStartupException">A file is invalid.</exception>
    internal static TlsMaterial Parse(TlsSettings settings, TlsContents contents)
    {
        try
        {
            var chain = new PemFile(settings.CertFile, contents.Certificate, settings.Flag("cert-file"));
            var key = new PemFile(settings.KeyFile, contents.Key, settings.Flag("key-file"));
            var trusted = new PemFile(settings.TrustedCaFile, contents.Authorities, settings.Flag("trusted-ca-file"));
            return new TlsMaterial(
                chain.CreateContext(key),
                [.. chain.GetCertificates().Skip(1)],
                settings.TrustedCaFile.Length > 0 ? trusted.GetCertificates() : null,
                settings.CrlFile.Length > 0
                    ? RevocationList.Parse(settings.Flag("crl-file"), settings.CrlFile, contents.Revoked)
                    : RevocationList.Empty
            );
        }
        catch (CryptographicException e)
        {
            throw new MemberStartupException(e.Message);
        }
    }
}
