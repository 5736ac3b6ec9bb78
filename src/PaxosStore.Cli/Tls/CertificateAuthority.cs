using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Cli.Setup;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Tls;

/// <summary>A CA and its certificates, as <c>NAME.crt</c> and <c>NAME.key</c> in one directory.</summary>
internal sealed class CertificateAuthority : IDisposable
{
    internal const string Name = "ca";

    /// <summary>A host name that only members' certificates have, so that a client can't pose as a peer.</summary>
    internal const string MemberHost = $"member{MemberDomain}";

    internal const string MemberDomain = ".paxosstore.internal";

    private const int AuthorityDays = 3650;
    private const string ServerAuth = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuth = "1.3.6.1.5.5.7.3.2";

    // Certificates are valid a little earlier, for machines whose clocks are behind.
    private static readonly TimeSpan ClockSkew = TimeSpan.FromHours(1);

    private readonly string _directory;
    private readonly X509Certificate2 _certificate;

    private CertificateAuthority(string directory)
    {
        _directory = directory;
        _certificate = Load(Name);
    }

    /// <exception cref="CtlException">The directory already has a CA.</exception>
    internal static CertificateAuthority Create(string directory, string advice)
    {
        RequireUnused(directory, [new Subject(Name, [])], advice);
        Durable.CreateDirectory(directory);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);

        // The subject is unique, so that an old and a new CA can share a file during a rotation.
        var request = CreateRequest($"PaxosStore CA {RandomNumberGenerator.GetHexString(8, lowercase: true)}", key);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority(0));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true)
        );
        var now = TimeProvider.System.GetUtcNow();
        using var certificate = request.CreateSelfSigned(now - ClockSkew, now.AddDays(AuthorityDays));
        Write(Path.Combine(directory, Name + ".key"), key.ExportPkcs8PrivateKeyPem(), isPublic: false);
        Write(Path.Combine(directory, Name + ".crt"), certificate.ExportCertificatePem(), isPublic: true);
        return new CertificateAuthority(directory);
    }

    /// <exception cref="CtlException">The directory has no usable CA.</exception>
    internal static CertificateAuthority Open(string directory) =>
        File.Exists(Path.Combine(directory, Name + ".key"))
            ? new CertificateAuthority(directory)
            : throw new CtlException(
                $"{directory} has no ca.key: specify the directory tls of 'paxosctl init' with --dir"
            );

    /// <exception cref="CtlException">A certificate or a key with one of the names exists.</exception>
    internal static void RequireUnused(string directory, IEnumerable<Subject> subjects, string advice)
    {
        var files =
            from subject in subjects
            from extension in (string[])[".crt", ".key", ".p12"]
            select Path.Combine(directory, subject.Name + extension);
        if (files.FirstOrDefault(Path.Exists) is { } file)
        {
            throw new CtlException($"{file} exists, so nothing was written: {advice}");
        }
    }

    /// <summary>Creates a key and a certificate. It also serves the subject's hosts, if there are any.</summary>
    /// <param name="subject">The holder.</param>
    /// <param name="days">The days of validity.</param>
    /// <param name="isMember">Whether the peer ports accept the certificate.</param>
    internal IssuedCertificate Issue(Subject subject, long days, bool isMember)
    {
        var (name, hosts) = subject;
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = CreateRequest(name, key);
        var uses = new OidCollection { new Oid(ClientAuth) };
        if (hosts.Length > 0)
        {
            uses.Add(new Oid(ServerAuth));
            request.CertificateExtensions.Add(
                CreateAlternativeNames(isMember ? hosts.Union(["localhost", "127.0.0.1", MemberHost]) : hosts)
            );
        }

        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForEndEntity());
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true)
        );
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(uses, critical: false));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
                _certificate,
                includeKeyIdentifier: true,
                includeIssuerAndSerial: false
            )
        );
        using var certificate = Sign(request, days);
        Write(GetPath(name, ".key"), key.ExportPkcs8PrivateKeyPem(), isPublic: false);
        return Save(name, certificate);
    }

    /// <summary>Returns the names of all certificates in the directory that this CA has issued.</summary>
    internal string[] ListIssued() =>
        [
            .. Directory
                .GetFiles(_directory, "*.crt")
                .Select(file => Path.GetFileNameWithoutExtension(file))
                .Where(IsIssued)
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>Signs a certificate again. The key stays, so a member never sees a pair that does not match.</summary>
    internal IssuedCertificate Renew(string name, long days)
    {
        using var old = Load(name, withKey: false);
        if (old.Issuer != _certificate.Subject)
        {
            throw new CtlException(
                $"another CA issued {GetPath(name, ".crt")}: delete the files of {name}, then run 'paxosctl tls issue'"
            );
        }

        var request = new CertificateRequest(
            old.SubjectName,
            old.PublicKey,
            HashAlgorithmName.SHA256,
            RSASignaturePadding.Pkcs1
        );
        foreach (var extension in old.Extensions)
        {
            request.CertificateExtensions.Add(extension);
        }

        using var certificate = Sign(request, days);
        var oldText = File.ReadAllText(GetPath(name, ".crt"));
        var renewed = Save(name, certificate);
        HostFolder.UpdateCopies(renewed.Certificate, oldText);
        return renewed;
    }

    public void Dispose() => _certificate.Dispose();

    private static CertificateRequest CreateRequest(string commonName, ECDsa key)
    {
        var subject = new X500DistinguishedNameBuilder();
        subject.AddCommonName(commonName);
        var request = new CertificateRequest(subject.Build(), key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        return request;
    }

    private static X509Extension CreateAlternativeNames(IEnumerable<string> hosts)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (var host in hosts)
        {
            if (IPAddress.TryParse(host, out var address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        return names.Build();
    }

    private static void Write(string path, string pem, bool isPublic)
    {
        // The new file has mode 0600.
        Durable.WriteFile(path, pem + "\n");
        if (isPublic && !OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(path, File.GetUnixFileMode(path) | UnixFileMode.GroupRead | UnixFileMode.OtherRead);
        }
    }

    private bool IsIssued(string name)
    {
        using var certificate = Load(name, withKey: false);
        return certificate.Issuer == _certificate.Subject && certificate.Subject != _certificate.Subject;
    }

    private X509Certificate2 Sign(CertificateRequest request, long days)
    {
        var now = TimeProvider.System.GetUtcNow();
        DateTimeOffset[] ends = [now.AddDays(days), _certificate.NotAfter];
        DateTimeOffset[] starts = [now - ClockSkew, _certificate.NotBefore];
        if (ends.Min() <= now)
        {
            throw new CtlException($"{GetPath(Name, ".crt")} has expired: run 'paxosctl init' with a new --dir");
        }

        using var ecdsa = _certificate.GetECDsaPrivateKey();
        using var rsa = _certificate.GetRSAPrivateKey();
        var signer = ecdsa is null
            ? X509SignatureGenerator.CreateForRSA(rsa!, RSASignaturePadding.Pkcs1)
            : X509SignatureGenerator.CreateForECDsa(ecdsa);
        return request.Create(
            _certificate.SubjectName,
            signer,
            starts.Max(),
            ends.Min(),
            RandomNumberGenerator.GetBytes(16)
        );
    }

    private IssuedCertificate Save(string name, X509Certificate2 certificate)
    {
        Write(GetPath(name, ".crt"), certificate.ExportCertificatePem(), isPublic: true);
        var hosts = certificate
            .Extensions.OfType<X509SubjectAlternativeNameExtension>()
            .SelectMany(names =>
                names.EnumerateIPAddresses().Select(address => $"{address}").Concat(names.EnumerateDnsNames())
            )
            .ToArray();

        // A renewal does not need the key, which may have moved to its owner.
        var hasBundle = hosts.Length == 0 && File.Exists(GetPath(name, ".key"));
        return new(
            name,
            GetPath(name, ".crt"),
            GetPath(name, ".key"),
            certificate.NotAfter.ToUniversalTime(),
            hosts,
            hasBundle ? WriteBundle(name) : null
        );
    }

    /// <summary>Writes a certificate and its key as PKCS #12, which browsers import, and returns the path.</summary>
    private string WriteBundle(string name)
    {
        // As with the PEM key, only the file mode protects the key. The older cipher is the most widely supported.
        var path = GetPath(name, ".p12");
        using var certificate = Load(name);
        Durable.WriteFile(path, certificate.ExportPkcs12(Pkcs12ExportPbeParameters.Pkcs12TripleDesSha1, password: ""));
        return path;
    }

    private X509Certificate2 Load(string name, bool withKey = true)
    {
        var path = GetPath(name, ".crt");
        try
        {
            return withKey
                ? X509Certificate2.CreateFromPemFile(path, GetPath(name, ".key"))
                : X509Certificate2.CreateFromPem(File.ReadAllText(path));
        }
        catch (Exception e) when (e is CryptographicException or ArgumentException or FileNotFoundException)
        {
            throw new CtlException($"can't load {path} ({e.Message}): check the name and --dir");
        }
    }

    private string GetPath(string name, string extension) => Path.Combine(_directory, name + extension);
}

/// <summary>A certificate that was just written.</summary>
/// <param name="Name">The common name.</param>
/// <param name="Certificate">The path of the certificate.</param>
/// <param name="Key">The path of the key.</param>
/// <param name="Expires">The end of the validity, in UTC.</param>
/// <param name="Hosts">The addresses and host names; empty for a user.</param>
/// <param name="Pkcs12">The path of the file for browsers; null for a member, or if the key is absent.</param>
internal sealed record IssuedCertificate(
    string Name,
    string Certificate,
    string Key,
    DateTime Expires,
    IReadOnlyList<string> Hosts,
    string? Pkcs12
);
