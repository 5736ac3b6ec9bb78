using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Platform.Options;
using PaxosStore.Platform.Tls;

namespace PaxosStore.Node.Network.Tls;

/// <summary>
/// Generates self-signed certificates for encryption without authentication. They are stored in the data directory, so
/// that clients that pin a certificate see the same one after a restart.
/// </summary>
public static class SelfSigned
{
    private static readonly TimeSpan Skew = TimeSpan.FromHours(1);

    /// <summary>
    /// Returns the settings with a certificate for <paramref name="hosts"/>, generating one if no valid one exists.
    /// </summary>
    /// <exception cref="MemberStartupException">The certificate can't be written.</exception>
    public static TlsSettings Provide(
        TlsSettings settings,
        string directory,
        IEnumerable<string> hosts,
        TimeProvider time
    )
    {
        ArgumentNullException.ThrowIfNull(settings);
        ArgumentNullException.ThrowIfNull(hosts);
        ArgumentNullException.ThrowIfNull(time);
        var cert = Path.Combine(directory, "cert.pem");
        var key = Path.Combine(directory, "key.pem");
        string[] names = [.. hosts.Distinct(StringComparer.OrdinalIgnoreCase).Order(StringComparer.OrdinalIgnoreCase)];
        try
        {
            if (!IsUsable(cert, key, names, time.GetUtcNow()))
            {
                Write(directory, cert, key, names, time.GetUtcNow(), settings.SelfSignedYears);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new MemberStartupException(
                $"{settings.Flag("auto-tls")}: can't write a certificate to {directory} ({e.Message}): fix "
                    + $"its permissions, or choose another data directory with {settings.Names.Of("data-dir")}"
            );
        }

        return settings with
        {
            CertFile = cert,
            KeyFile = key,
        };
    }

    private static bool IsUsable(string cert, string key, string[] names, DateTimeOffset now)
    {
        if (!File.Exists(cert) || !File.Exists(key))
        {
            return false;
        }

        try
        {
            using var certificate = new PemFile(cert, TextFile.ReadBytes(cert)).GetCertificate(
                new PemFile(key, TextFile.ReadBytes(key))
            );
            return now < certificate.NotAfter.ToUniversalTime()
                && names.All(name => certificate.MatchesHostname(name, allowWildcards: false, allowCommonName: false));
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException)
        {
            // A crash may have left a partial file. Generate a new certificate.
            return false;
        }
    }

    private static void Write(string directory, string cert, string key, string[] names, DateTimeOffset now, int years)
    {
        Durable.CreateDirectory(directory);
        using var pair = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("O=PaxosStore", pair, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(
            new X509BasicConstraintsExtension(
                certificateAuthority: true,
                hasPathLengthConstraint: false,
                0,
                critical: true
            )
        );
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(
                X509KeyUsageFlags.DigitalSignature | X509KeyUsageFlags.KeyCertSign,
                critical: true
            )
        );
        request.CertificateExtensions.Add(
            new X509EnhancedKeyUsageExtension(
                [new Oid("1.3.6.1.5.5.7.3.1"), new Oid("1.3.6.1.5.5.7.3.2")],
                critical: false
            )
        );
        var alternatives = new SubjectAlternativeNameBuilder();
        foreach (var name in names)
        {
            if (IPAddress.TryParse(name, out var address))
            {
                alternatives.AddIpAddress(address);
            }
            else
            {
                alternatives.AddDnsName(name);
            }
        }

        request.CertificateExtensions.Add(alternatives.Build());
        using var certificate = request.CreateSelfSigned(now - Skew, now.AddYears(years));
        WritePrivate(key, pair.ExportPkcs8PrivateKeyPem());
        WritePrivate(cert, certificate.ExportCertificatePem());
    }

    private static void WritePrivate(string path, string text)
    {
        using var writer = new StreamWriter(Durable.Create(path));
        writer.Write(text + "\n");
    }
}
