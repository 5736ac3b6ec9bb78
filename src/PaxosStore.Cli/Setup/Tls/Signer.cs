using System.Numerics;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Node.Network.Tls;

namespace PaxosStore.Cli.Setup.Tls;

/// <summary>The certificate and the key of one CA, as <c>ca.crt</c> and <c>ca.key</c> in a directory.</summary>
internal sealed class Signer : IDisposable
{
    private const int AuthorityDays = 3650;

    // Certificates are valid a little earlier, for machines whose clocks are behind.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromHours(1);

    private readonly X509Certificate2 _certificate;

    /// <summary>Loads the first CA of the directory's <c>ca.crt</c>.</summary>
    /// <exception cref="CtlException">The directory has no usable CA.</exception>
    internal Signer(PemDirectory files)
    {
        if (!files.Has(PemDirectory.AuthorityKey))
        {
            throw new CtlException(
                $"{files.Path} has no ca.key: specify the directory tls of 'paxosctl init' with --dir. If the key is "
                    + "lost, run 'paxosctl tls rotate-ca' until the rotation is complete"
            );
        }

        _certificate = files.Load(PemDirectory.Authority, withKey: true);
    }

    internal string Subject => _certificate.Subject;

    /// <summary>Writes a new CA into a directory.</summary>
    internal static void Create(PemDirectory files)
    {
        using var key = CreateKey();

        // The subject is unique, so that an old and a new CA can share a file during a rotation.
        var name = CreateName(TlsStatus.OwnAuthorityPrefix + RandomNumberGenerator.GetHexString(8, lowercase: true));
        var request = new CertificateRequest(name, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority(0));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true)
        );
        var now = TimeProvider.System.GetUtcNow();
        using var certificate = request.CreateSelfSigned(now - ClockSkew, now.AddDays(AuthorityDays));
        files.WriteKey(PemDirectory.Authority, key);
        files.WritePublic(PemDirectory.Authorities, certificate.ExportCertificatePem());
    }

    internal static ECDsa CreateKey() => ECDsa.Create(ECCurve.NamedCurves.nistP256);

    /// <summary>Creates a certificate.</summary>
    /// <param name="name">The subject.</param>
    /// <param name="key">The holder's key.</param>
    /// <param name="extensions">The extensions. Those that identify a key are replaced.</param>
    /// <param name="days">The days of validity, which end with the CA's at the latest.</param>
    /// <exception cref="CtlException">The CA has expired.</exception>
    internal X509Certificate2 Sign(
        X500DistinguishedName name,
        PublicKey key,
        IEnumerable<X509Extension> extensions,
        long days
    )
    {
        var now = TimeProvider.System.GetUtcNow();
        DateTimeOffset[] ends = [now.AddDays(days), _certificate.NotAfter];
        DateTimeOffset[] starts = [now - ClockSkew, _certificate.NotBefore];
        if (ends.Min() <= now)
        {
            throw new CtlException($"the CA '{Subject}' has expired: run 'paxosctl init' with a new --dir");
        }

        var request = new CertificateRequest(name, key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        X509Extension[] all =
        [
            .. extensions.Where(e =>
                e is not (X509SubjectKeyIdentifierExtension or X509AuthorityKeyIdentifierExtension)
            ),
            new X509SubjectKeyIdentifierExtension(key, critical: false),
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
                _certificate,
                includeKeyIdentifier: true,
                includeIssuerAndSerial: false
            ),
        ];
        Array.ForEach(all, request.CertificateExtensions.Add);
        using var ecdsa = _certificate.GetECDsaPrivateKey();
        using var rsa = _certificate.GetRSAPrivateKey();
        var generator = ecdsa is null
            ? X509SignatureGenerator.CreateForRSA(rsa!, RSASignaturePadding.Pkcs1)
            : X509SignatureGenerator.CreateForECDsa(ecdsa);
        var serial = RandomNumberGenerator.GetBytes(16);
        return request.Create(_certificate.SubjectName, generator, starts.Max(), ends.Min(), serial);
    }

    /// <summary>Adds certificates to this CA's revocation list, and keeps the lists of other CAs.</summary>
    /// <param name="lists">The lists in DER.</param>
    /// <param name="revoked">Certificates that this CA has issued.</param>
    internal List<byte[]> Revoke(List<byte[]> lists, IEnumerable<X509Certificate2> revoked)
    {
        var isOwn = lists.ToLookup(list => RevocationList.GetIssuer(list).Name == Subject);
        var number = BigInteger.Zero;
        var builder = isOwn[true].FirstOrDefault() is { } own
            ? CertificateRevocationListBuilder.Load(own, out number)
            : new CertificateRevocationListBuilder();
        foreach (var certificate in revoked)
        {
            builder.RemoveEntry(certificate.SerialNumberBytes.Span);
            builder.AddEntry(certificate);
        }

        var signed = builder.Build(
            _certificate,
            number + 1,
            nextUpdate: _certificate.NotAfter,
            HashAlgorithmName.SHA256,
            RSASignaturePadding.Pkcs1
        );
        return [.. isOwn[false], signed];
    }

    internal static X500DistinguishedName CreateName(string commonName)
    {
        var name = new X500DistinguishedNameBuilder();
        name.AddCommonName(commonName);
        return name.Build();
    }

    public void Dispose() => _certificate.Dispose();
}
