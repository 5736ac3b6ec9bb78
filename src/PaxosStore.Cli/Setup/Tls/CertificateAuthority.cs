using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Node.Network.Tls;

namespace PaxosStore.Cli.Setup.Tls;

/// <summary>Issues, renews and revokes the certificates in the directory <c>tls</c> of <c>paxosctl init</c>.</summary>
internal sealed class CertificateAuthority(string directory)
{
    /// <summary>A host name that only members' certificates have, so that a client can't pose as a peer.</summary>
    internal const string MemberHost = $"member{MemberDomain}";

    internal const string MemberDomain = ".paxosstore.internal";

    /// <summary>The user whose certificate paxosctl uses, on every host too.</summary>
    internal const string RootUser = "root";

    // In the history of a holder: the serials to revoke once its new certificate works.
    private const string PendingFile = "to-revoke";

    private const string ServerAuth = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuth = "1.3.6.1.5.5.7.3.2";

    private static readonly string[] Extensions = [".crt", ".key", ".p12"];

    internal PemDirectory Files { get; } = new(directory);

    internal CaRotation Rotation => new(Files);

    /// <summary>Gets the directory that has, for each holder, a copy of every certificate that it has got.</summary>
    private string HistoryRoot => Files.PathOf("issued");

    /// <exception cref="CtlException">The directory already has a CA.</exception>
    internal static CertificateAuthority Create(string directory, string advice)
    {
        RequireUnused(directory, [new Subject(PemDirectory.Authority, [])], advice);
        var authority = new CertificateAuthority(directory);
        Signer.Create(authority.Files);
        using var signer = new Signer(authority.Files);
        authority.Files.WriteRevocations(signer.Revoke(lists: [], []));
        return authority;
    }

    /// <exception cref="CtlException">A certificate or a key with one of the names exists.</exception>
    internal static void RequireUnused(string directory, IEnumerable<Subject> subjects, string advice)
    {
        var files =
            from subject in subjects
            from extension in Extensions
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
    internal IssuedCertificate Issue(Subject subject, long days, bool isMember) =>
        CreatePair(subject.Name, CreateExtensions(subject.Hosts, isMember), days, isMember);

    /// <summary>
    /// Signs the certificate that a member needs for its address, and writes no file. A present certificate keeps its
    /// key and its other addresses, so that a mistyped address is undone by correcting it.
    /// </summary>
    /// <returns>Null if the member has one, or if this CA can't or must not give it one.</returns>
    internal PreparedCertificate? PrepareMember(Subject member, long days)
    {
        var (name, hosts) = member;
        if (!Files.Has($"{name}.crt"))
        {
            // 'tls revoke --gone' deletes the files of a host that somebody else controls.
            if (!Files.Has(PemDirectory.AuthorityKey) || GetHistory(name).ListNames().Any())
            {
                return null;
            }

            using var key = Signer.CreateKey();
            return new(name, Sign(new PublicKey(key), hosts), key.ExportPkcs8PrivateKeyPem());
        }

        using var old = Files.Load(name);
        return hosts.All(host => old.MatchesHostname(host)) || !Describe(name).IsMember
            ? null
            : new(name, Sign(old.PublicKey, [.. hosts, .. ListHosts(old)]), Key: null);

        string Sign(PublicKey key, string[] addresses)
        {
            using var signer = Rotation.OpenSigner(isMember: true);
            using var signed = signer.Sign(
                Signer.CreateName(name),
                key,
                CreateExtensions(addresses, isMember: true),
                days
            );
            return signed.ExportCertificatePem();
        }
    }

    /// <summary>Writes the files of <see cref="PrepareMember"/>.</summary>
    internal void Save(PreparedCertificate prepared)
    {
        if (prepared.Key is { } key)
        {
            Files.WritePrivate($"{prepared.Name}.key", $"{key}\n");
        }

        using var certificate = X509Certificate2.CreateFromPem(prepared.Certificate);
        Save(prepared.Name, certificate);
    }

    /// <summary>Returns the certificates in the directory that a trusted CA has issued.</summary>
    internal IssuedCertificate[] ListIssued()
    {
        var trusted = ListTrusted();
        var names = Files
            .ListNames()
            .Where(name => $"{name}.crt" is not (PemDirectory.Authorities or EtcdSite.Authorities));
        return [.. names.Select(Describe).Where(issued => trusted.Contains(issued.Issuer))];
    }

    /// <summary>Returns the holders all of whose certificates are revoked.</summary>
    internal string[] ListRevoked()
    {
        var revoked = Files.ReadRevocations();
        var holders = Directory.Exists(HistoryRoot) ? Directory.GetDirectories(HistoryRoot) : [];
        return [.. holders.Where(path => IsRevoked(new PemDirectory(path))).Select(path => Path.GetFileName(path))];

        bool IsRevoked(PemDirectory history) =>
            history
                .ListNames()
                .All(serial =>
                {
                    using var certificate = history.Load(serial);
                    return revoked.Contains(RevocationList.KeyOf(certificate));
                });
    }

    /// <summary>Returns whether a holder's port shows a certificate from another copy of this directory.</summary>
    internal bool HasMissed(string name, TlsStatus port) =>
        Files.Has($"{name}.crt")
        && Describe(name) is var own
        && own.Issuer == port.Issuer
        && own.Serial != port.Serial
        && !GetHistory(name).Has($"{port.Serial}.crt");

    /// <summary>Returns the subjects of the trusted CAs.</summary>
    internal List<string> ListTrusted() => Files.ReadAll(PemDirectory.Authorities).ConvertAll(ca => ca.Subject);

    /// <exception cref="CtlException">The certificate is missing or invalid.</exception>
    internal IssuedCertificate Describe(string name)
    {
        using var certificate = Files.Load(name);
        return new(
            name,
            Files.PathOf($"{name}.crt"),
            Files.PathOf($"{name}.key"),
            certificate.NotAfter.ToUniversalTime(),
            [.. ListHosts(certificate)],
            Files.Has($"{name}.p12") ? Files.PathOf($"{name}.p12") : null
        )
        {
            Issuer = certificate.Issuer,
            Serial = certificate.SerialNumber,
        };
    }

    /// <summary>Signs a certificate again. The key stays, so a member never sees a pair that does not match.</summary>
    internal IssuedCertificate Renew(string name, long days)
    {
        using var old = Files.Load(name);
        if (!ListTrusted().Contains(old.Issuer))
        {
            throw new CtlException(
                $"another CA issued {Files.PathOf($"{name}.crt")}: delete the files of {name}, then run "
                    + "'paxosctl tls issue'"
            );
        }

        using var signer = Rotation.OpenSigner(Describe(name).IsMember);
        using var certificate = signer.Sign(old.SubjectName, old.PublicKey, old.Extensions, days);
        return Save(name, certificate);
    }

    /// <summary>Gives a holder a new key, and a certificate with the same addresses.</summary>
    internal IssuedCertificate Replace(string name, long days)
    {
        using var old = Files.Load(name);
        return CreatePair(name, old.Extensions, days, Describe(name).IsMember);
    }

    /// <summary>
    /// Revokes all certificates that holders have had, because a renewal keeps the key. The cluster can't work without
    /// those of root and of its members, so they get new ones, and their old ones wait for <see cref="RevokePending"/>.
    /// The files of the others are deleted.
    /// </summary>
    /// <param name="names">The holders.</param>
    /// <param name="days">The days of validity of new certificates.</param>
    /// <param name="keepsMembers">Whether the named members stay in the cluster.</param>
    /// <returns>The new certificates.</returns>
    /// <exception cref="CtlException">A name is unknown, or its CA's key is missing. No file has changed.</exception>
    internal IssuedCertificate[] Revoke(IReadOnlyList<string> names, long days, bool keepsMembers)
    {
        // A dry run: if a CA's key is missing, fail before any file changes, and not later in RevokePending.
        SignRevocations(names, (_, _) => true);
        var isKept = names.ToLookup(name =>
            Files.Has($"{name}.crt") && (name == RootUser || (keepsMembers && Describe(name).IsMember))
        );
        foreach (var name in isKept[true].Except(ListPending()))
        {
            var history = GetHistory(name);
            history.WritePrivate(PendingFile, string.Join('\n', history.ListNames().Append(Describe(name).Serial)));
        }

        Files.WriteRevocations(SignRevocations(isKept[false], (_, _) => true));
        RevokePending([.. ListPending().Intersect(isKept[false])]);
        foreach (var name in isKept[false])
        {
            Array.ForEach(Extensions, extension => File.Delete(Files.PathOf(name + extension)));
        }

        return ReplacePending(days);
    }

    /// <summary>Returns the holders whose old certificates are still to be revoked.</summary>
    internal string[] ListPending() => [.. Files.ListNames().Where(name => GetHistory(name).Has(PendingFile))];

    /// <summary>Gives a new key to each holder whose present certificate is to be revoked.</summary>
    internal IssuedCertificate[] ReplacePending(long days) =>
        [.. ListPending().Where(name => IsPending(name, Describe(name).Serial)).Select(name => Replace(name, days))];

    /// <summary>Completes <see cref="Revoke"/> for holders whose new certificates are known to work.</summary>
    internal void RevokePending(string[] names)
    {
        Files.WriteRevocations(SignRevocations(names, IsPending));
        Array.ForEach(names, name => File.Delete(GetHistory(name).PathOf(PendingFile)));
    }

    private bool IsPending(string name, string serial) =>
        GetHistory(name).Read(PendingFile).Split('\n').Contains(serial);

    /// <summary>Returns the revocation lists with more certificates, which are selected by holder and serial.</summary>
    private List<byte[]> SignRevocations(IEnumerable<string> names, Func<string, string, bool> isRevoked)
    {
        Files.ReadRevocations();
        var trusted = ListTrusted();
        var all = names.SelectMany(LoadHistory, (name, certificate) => (name, certificate)).ToList();
        try
        {
            var lists = RevocationList.Split(File.ReadAllBytes(Files.PathOf(PemDirectory.Revocations)));
            var byIssuer =
                from held in all
                where trusted.Contains(held.certificate.Issuer) && isRevoked(held.name, held.certificate.SerialNumber)
                group held.certificate by held.certificate.Issuer;
            foreach (var issued in byIssuer)
            {
                using var signer = Rotation.OpenSigner(issued.Key);
                lists = signer.Revoke(lists, issued);
            }

            return lists;
        }
        finally
        {
            all.ForEach(held => held.certificate.Dispose());
        }
    }

    private static List<X509Extension> CreateExtensions(string[] hosts, bool isMember)
    {
        var uses = new OidCollection { new Oid(ClientAuth) };
        List<X509Extension> extensions = [];
        if (hosts.Length > 0)
        {
            uses.Add(new Oid(ServerAuth));
            extensions.Add(
                CreateAlternativeNames(isMember ? hosts.Union(["localhost", "127.0.0.1", MemberHost]) : hosts)
            );
        }

        extensions.AddRange(
            X509BasicConstraintsExtension.CreateForEndEntity(),
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true),
            new X509EnhancedKeyUsageExtension(uses, critical: false)
        );
        return extensions;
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

    private static IEnumerable<string> ListHosts(X509Certificate2 certificate) =>
        certificate
            .Extensions.OfType<X509SubjectAlternativeNameExtension>()
            .SelectMany(names =>
                names.EnumerateIPAddresses().Select(address => $"{address}").Concat(names.EnumerateDnsNames())
            );

    private PemDirectory GetHistory(string name) => new(Path.Combine(HistoryRoot, name));

    private List<X509Certificate2> LoadHistory(string name)
    {
        var history = GetHistory(name);
        var certificates = history.ListNames().Select(serial => history.Load(serial)).ToList();
        if (Files.Has($"{name}.crt") && ListTrusted().Contains(Describe(name).Issuer))
        {
            certificates.Add(Files.Load(name));
        }

        return certificates.Count > 0
            ? certificates
            : throw new CtlException($"the CA in {Files.Path} has issued no certificate for {name}: check the name");
    }

    private IssuedCertificate CreatePair(string name, IEnumerable<X509Extension> extensions, long days, bool isMember)
    {
        using var signer = Rotation.OpenSigner(isMember);
        using var key = Signer.CreateKey();
        using var certificate = signer.Sign(Signer.CreateName(name), new PublicKey(key), extensions, days);
        Files.WriteKey(name, key);
        return Save(name, certificate);
    }

    private IssuedCertificate Save(string name, X509Certificate2 certificate)
    {
        // Record the old certificate before overwriting it, so that it can still be revoked. One that was fetched from
        // a host is not in the history yet.
        if (Files.Has($"{name}.crt"))
        {
            using var old = Files.Load(name);
            Record(name, old);
        }

        Record(name, certificate);
        Files.WritePublic($"{name}.crt", certificate.ExportCertificatePem());

        // A client's .p12 bundle needs the private key, which may have been handed to its owner before a renewal.
        // Without the key, delete the bundle, because it holds the old certificate.
        if (Describe(name).Hosts.Count == 0 && Files.Has($"{name}.key"))
        {
            WriteBundle(name);
        }
        else
        {
            File.Delete(Files.PathOf($"{name}.p12"));
        }

        return Describe(name);
    }

    private void Record(string name, X509Certificate2 certificate) =>
        GetHistory(name).WritePublic($"{certificate.SerialNumber}.crt", certificate.ExportCertificatePem());

    /// <summary>Writes a certificate and its key as PKCS #12, which browsers import.</summary>
    private void WriteBundle(string name)
    {
        // As with the PEM key, only the file mode protects the key. The older cipher is the most widely supported.
        using var certificate = Files.Load(name, withKey: true);
        var bundle = certificate.ExportPkcs12(Pkcs12ExportPbeParameters.Pkcs12TripleDesSha1, password: "");
        Durable.WriteFile(Files.PathOf($"{name}.p12"), bundle);
    }
}

/// <summary>A member's certificate that is signed, but not in the CA's directory yet.</summary>
/// <param name="Name">The member's name.</param>
/// <param name="Certificate">The certificate, as PEM.</param>
/// <param name="Key">Its key, as PEM, or null if the member keeps its key.</param>
internal sealed record PreparedCertificate(string Name, string Certificate, string? Key)
{
    /// <summary>Gets the names and the contents of its files.</summary>
    internal (string Name, string Text)[] Files =>
        Key is null
            ? [($"{Name}.crt", $"{Certificate}\n")]
            : [($"{Name}.crt", $"{Certificate}\n"), ($"{Name}.key", $"{Key}\n")];
}

/// <summary>A certificate in the CA's directory.</summary>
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
)
{
    internal string Issuer { get; init; } = "";

    internal string Serial { get; init; } = "";

    internal bool IsMember => Hosts.Contains(CertificateAuthority.MemberHost);
}
