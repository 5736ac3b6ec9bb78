using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Node.Network.Tls;

/// <summary>The parsed TLS files of the client ports or the peer port, all read at the same time.</summary>
public sealed class TlsMaterial
{
    private readonly HashSet<string>? _authorityIds;

    private TlsMaterial(
        X509Certificate2 certificate,
        X509Certificate2Collection intermediates,
        X509Certificate2Collection? authorities,
        RevocationList revoked
    )
    {
        Certificate = certificate;
        Intermediates = intermediates;
        Authorities = authorities;
        Revoked = revoked;
        _authorityIds = authorities?.Select(IdentifyAuthority).ToHashSet(StringComparer.Ordinal);
        Context = SslStreamCertificateContext.Create(certificate, intermediates, offline: true);
    }

    /// <summary>The certificate of this member, with its private key.</summary>
    public X509Certificate2 Certificate { get; }

    /// <summary>The certificate with its intermediates, as handshakes send it.</summary>
    public SslStreamCertificateContext Context { get; }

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

    /// <summary>Parses the files.</summary>
    /// <exception cref="MemberStartupException">A file is invalid.</exception>
    internal static TlsMaterial Parse(TlsSettings settings, TlsContents contents)
    {
        var chain = LoadCertificates(settings.Flag("cert-file"), settings.CertFile, contents.Certificate);
        var certificate = WithKey(settings, contents);
        chain[0].Dispose();
        chain.RemoveAt(0);
        var authorities =
            settings.TrustedCaFile.Length > 0
                ? LoadCertificates(settings.Flag("trusted-ca-file"), settings.TrustedCaFile, contents.Authorities)
                : null;
        var revoked =
            settings.CrlFile.Length > 0
                ? RevocationList.Parse(settings.Flag("crl-file"), settings.CrlFile, contents.Revoked)
                : RevocationList.Empty;
        try
        {
            return new TlsMaterial(certificate, chain, authorities, revoked);
        }
        catch (Exception e) when (e is CryptographicException or NotSupportedException)
        {
            throw new MemberStartupException(
                $"{settings.Flag("cert-file")}: TLS can't use the certificate in {settings.CertFile} ({e.Message}): "
                    + "issue one with an RSA or ECDSA key"
            );
        }
    }

    private static X509Certificate2Collection LoadCertificates(string flag, string path, byte[] content)
    {
        var certificates = new X509Certificate2Collection();
        try
        {
            certificates.ImportFromPem(System.Text.Encoding.Latin1.GetString(content));
        }
        catch (CryptographicException e)
        {
            throw new MemberStartupException(
                $"{flag}: a certificate in {path} can't be read ({e.Message}): regenerate it in PEM format"
            );
        }

        return certificates.Count > 0
            ? certificates
            : throw new MemberStartupException(
                $"{flag}: {path} holds no certificate in PEM form; expected -----BEGIN CERTIFICATE-----"
            );
    }

    private static X509Certificate2 WithKey(TlsSettings settings, TlsContents contents)
    {
        var key = System.Text.Encoding.Latin1.GetString(contents.Key);
        var flag = settings.Flag("key-file");
        if (key.Contains("ENCRYPTED", StringComparison.Ordinal))
        {
            throw new MemberStartupException(
                $"{flag}: the key in {settings.KeyFile} has a passphrase, which is not supported: remove it "
                    + $"with openssl pkey -in {settings.KeyFile}"
            );
        }

        if (!key.Contains("PRIVATE KEY-----", StringComparison.Ordinal))
        {
            throw new MemberStartupException(
                $"{flag}: {settings.KeyFile} holds no private key in PEM form; expected -----BEGIN PRIVATE KEY-----"
            );
        }

        try
        {
            return PemCertificate.Load(System.Text.Encoding.Latin1.GetString(contents.Certificate), key);
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or NotSupportedException)
        {
            throw new MemberStartupException(
                $"the key in {settings.KeyFile} ({flag}) does not belong to the first certificate in "
                    + $"{settings.CertFile} ({settings.Flag("cert-file")}), or is damaged: 'openssl pkey -pubout "
                    + "-in KEY' and 'openssl x509 -noout -pubkey -in CERTIFICATE' must print the same key"
            );
        }
    }
}
