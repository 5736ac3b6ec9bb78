using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Server.Tests;

/// <summary>A certificate, the CAs that are trusted, and the verdict.</summary>
/// <param name="Name">What is unusual.</param>
/// <param name="Refusal">A part of our reason to refuse the certificate, or null if we admit it.</param>
/// <param name="Shown">The certificate, followed by the others that its owner sends.</param>
/// <param name="Trusted">The content of the CA file.</param>
internal sealed record CertificateCase(string Name, string? Refusal, Issued[] Shown, Issued[] Trusted)
{
    /// <summary>Whether etcd's verdict is the opposite. <c>docs/operate/security.md</c> lists these cases.</summary>
    public bool DiffersFromEtcd { get; init; }
}

/// <summary>Certificates as real CAs and careless scripts make them. Unrelated CAs have different names.</summary>
internal static class CertificateCases
{
    private const string Stranger = "not issued by a CA in the trusted CA file";
    private const string AnyUse = "2.5.29.37.0";
    private const string EmailUse = "1.3.6.1.5.5.7.3.4";

    private static readonly X509Extension Authority = new X509BasicConstraintsExtension(true, false, 0, true);
    private static readonly X509Extension Unknown = new("1.2.3.4", [5, 0], critical: true);
    private static readonly X509Extension BothUses = new X509EnhancedKeyUsageExtension(
        [new Oid("1.3.6.1.5.5.7.3.1"), new Oid("1.3.6.1.5.5.7.3.2")],
        critical: false
    );

    public static IReadOnlyList<CertificateCase> All { get; } = [.. Anchors(), .. Namesakes(), .. Limits(), .. Forms()];

    private static IEnumerable<CertificateCase> Anchors()
    {
        var (root, issuing) = Hierarchy();
        yield return new("a plain certificate", null, [Leaf(root)], [root]);
        yield return new("another CA", Stranger, [Leaf(Ca())], [root]);
        yield return new("an intermediate that is sent", null, [Leaf(issuing), issuing], [root]);
        yield return new("an intermediate that is missing", Stranger, [Leaf(issuing)], [root]);
        var lower = Ca(issuing);
        yield return new("a chain in any order", null, [Leaf(lower), Ca(), root, issuing, lower], [root]);

        (root, issuing) = Hierarchy();
        yield return new("a trusted intermediate", null, [Leaf(issuing)], [issuing]);
        yield return new(
            "a trusted intermediate, and its root is sent",
            null,
            [Leaf(issuing), issuing, root],
            [issuing]
        );
        yield return new("the root of a trusted intermediate", Stranger, [Leaf(root), root, issuing], [issuing]);
        yield return new("a forgery for a trusted intermediate", Stranger, [Leaf(Ca(name: issuing.Name))], [issuing]);
        var expired = Ca(root, isExpired: true);
        yield return new("an expired trusted intermediate", "expired", [Leaf(expired)], [expired]);

        var own = Leaf(issuer: null);
        yield return new("a trusted self-signed certificate", null, [own], [own]);
        yield return new("another self-signed certificate", Stranger, [Leaf(issuer: null)], [own]);
        var pinned = Leaf(Ca(), name: "pinned");
        yield return new("a trusted certificate without its CA", null, [pinned], [pinned]);
        yield return new("a certificate by a trusted one that is no CA", "is no CA", [Leaf(pinned), pinned], [pinned]);
    }

    private static IEnumerable<CertificateCase> Namesakes()
    {
        var first = Ca();
        var second = Ca(name: first.Name);
        yield return new("the first of two CAs of one name", null, [Leaf(first)], [first, second]);
        yield return new("the second of two CAs of one name", null, [Leaf(second)], [first, second]);
        yield return new("a third CA of that name", "has another key", [Leaf(Ca(name: first.Name))], [first, second]);
        var below = Ca(second);
        yield return new("an intermediate of the second CA", null, [Leaf(below), below], [first, second]);
        yield return new(
            "an expired certificate of the second CA",
            "expired",
            [Leaf(second, isExpired: true)],
            [first, second]
        );

        var root = Ca();
        yield return new("the subject of its CA", "a subject of its own", [Leaf(root, name: root.Name)], [root])
        {
            DiffersFromEtcd = true,
        };
        yield return new(
            "the subject of a CA that has not signed",
            Stranger,
            [Leaf(issuer: null, name: root.Name)],
            [root]
        );

        var old = Ca(isExpired: true);
        var renewed = new Issued(old.Name, Issuer: null, [Authority]) { Key = old.Key };
        yield return new("a renewed CA behind its expired copy", null, [Leaf(old)], [old, renewed]);

        // A new root is first signed by an old one, and clients keep sending that certificate.
        var (former, next) = (Ca(isExpired: true), Ca());
        var cross = new Issued(next.Name, former, [Authority]) { Key = next.Key, IsExpired = true };
        yield return new("an expired cross-signature", null, [Leaf(next), cross], [former, next]);

        var ring = Enumerable
            .Range(0, 12)
            .Select(_ => new Issued(next.Name + "-ring", null, [Authority]) { Key = old.Key });
        Issued[] circle = [.. ring];
        yield return new("CAs that sign each other", Stranger, [Leaf(circle[0]), .. circle], [next]);
    }

    private static IEnumerable<CertificateCase> Limits()
    {
        var root = Ca();
        yield return new("any usage", null, [Leaf(root, Uses(AnyUse))], [root]);
        yield return new("only another usage", "extended key usage", [Leaf(root, Uses(EmailUse))], [root]);
        yield return new("an expired certificate", "expired", [Leaf(root, isExpired: true)], [root]);
        yield return new("an unknown critical extension", "critical extension", [Leaf(root, Unknown)], [root]);
        yield return Below("a CA for any usage", null, Ca(root, Uses(AnyUse)));
        var anyUse = Ca(root, Uses(AnyUse));
        yield return new("named usages below it", "extended key usage", [Leaf(anyUse, BothUses), anyUse], [root])
        {
            DiffersFromEtcd = true,
        };
        yield return Below("a CA for another usage", "extended key usage", Ca(root, Uses(EmailUse)));
        yield return Below("an expired intermediate", "one of its CAs is expired", Ca(root, isExpired: true));
        yield return Below("a CA with an unknown critical extension", "critical extension", Ca(root, Unknown));
        yield return Below("a certificate by a client", "is no CA", Leaf(root, name: "client"));
        var signsData = new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true);
        yield return Below("a CA that may not sign certificates", "key usage", Ca(root, signsData));

        var last = new Issued($"{Guid.NewGuid()}", root, [new X509BasicConstraintsExtension(true, true, 0, true)]);
        var beyond = Ca(last);
        yield return Below("the longest allowed path", null, last);
        yield return new("too long a path", "path length", [Leaf(beyond), beyond, last], [root]);

        const string Violation = "name constraints";
        var domain = Ca(root, Constraint(excludes: false, tag: 2, "example.test"u8));
        yield return new(
            "a host in the CA's domain",
            null,
            [Leaf(domain, Uses(AnyUse), host: "a.Example.test"), domain],
            [root]
        );
        yield return new("a host outside it", Violation, [Leaf(domain, host: "badexample.test"), domain], [root]);
        yield return new("a common name outside it", Violation, [Leaf(domain, name: "app.prod"), domain], [root])
        {
            DiffersFromEtcd = true,
        };
        var barred = Ca(root, Constraint(excludes: true, tag: 2, "db.example.test"u8));
        yield return new("an excluded host", Violation, [Leaf(barred, host: "db.example.test"), barred], [root]);
        yield return new("a wildcard for it", null, [Leaf(barred, host: "*.example.test"), barred], [root])
        {
            DiffersFromEtcd = true,
        };
        var loopback = Ca(root, Constraint(excludes: false, tag: 7, [127, 0, 0, 0, 255, 0, 0, 0]));
        yield return new("an address in the CA's range", null, [Leaf(loopback, Uses(AnyUse)), loopback], [root]);
        yield return Below(
            "an address outside it",
            Violation,
            Ca(root, Constraint(excludes: false, tag: 7, [10, 0, 0, 0, 255, 0, 0, 0]))
        );

        CertificateCase Below(string name, string? refusal, Issued issuer) =>
            new(name, refusal, [Leaf(issuer), issuer], [root]);
    }

    private static IEnumerable<CertificateCase> Forms()
    {
        // With any usage, the runtime's first answer is a refusal, so these take the second question.
        var rsa = RSA.Create(2048);
        var root = new Issued($"{Guid.NewGuid()}", Issuer: null, [Authority]) { Key = rsa };
        var forger = new Issued(root.Name, Issuer: null, [Authority]) { Key = RSA.Create(2048) };
        foreach (var padding in new[] { RSASignaturePadding.Pkcs1, RSASignaturePadding.Pss })
        {
            foreach (var hash in new[] { HashAlgorithmName.SHA256, HashAlgorithmName.SHA384, HashAlgorithmName.SHA512 })
            {
                yield return new(
                    $"RSA with {padding} and {hash}",
                    null,
                    [Leaf(root, Uses(AnyUse)) with { Padding = padding, Hash = hash }],
                    [root]
                );
            }

            yield return new($"a forgery with {padding}", Stranger, [Leaf(forger) with { Padding = padding }], [root]);
        }

        var plain = Ca();
        foreach (var hash in new[] { HashAlgorithmName.SHA384, HashAlgorithmName.SHA512 })
        {
            yield return new($"ECDSA with {hash}", null, [Leaf(plain, Uses(AnyUse)) with { Hash = hash }], [plain]);
        }

        yield return new("a client's RSA key", null, [Leaf(plain) with { Key = rsa }], [plain]);
        var signsCertificates = new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true);
        var undeclared = new Issued($"{Guid.NewGuid()}", Issuer: null, [signsCertificates]);
        yield return new("a root without basic constraints", null, [Leaf(undeclared)], [undeclared])
        {
            DiffersFromEtcd = true,
        };
        var mail = Ca(plain, Constraint(excludes: false, tag: 1, "example.test"u8));
        yield return new("a CA that limits e-mail addresses", null, [Leaf(mail, Uses(AnyUse)), mail], [plain]);
    }

    private static (Issued Root, Issued Issuing) Hierarchy()
    {
        var root = Ca();
        return (root, Ca(root));
    }

    private static Issued Ca(
        Issued? issuer = null,
        X509Extension? extra = null,
        string? name = null,
        bool isExpired = false
    ) =>
        new(name ?? $"{Guid.NewGuid()}", issuer, extra is null ? [Authority] : [Authority, extra])
        {
            IsExpired = isExpired,
        };

    private static Issued Leaf(
        Issued? issuer,
        X509Extension? extra = null,
        string name = "app",
        string? host = null,
        bool isExpired = false
    )
    {
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        if (host is not null)
        {
            names.AddDnsName(host);
        }

        return new(name, issuer, extra is null ? [names.Build()] : [names.Build(), extra]) { IsExpired = isExpired };
    }

    private static X509EnhancedKeyUsageExtension Uses(string oid) => new([new Oid(oid)], critical: false);

    /// <summary>Limits one kind of name, which has this tag as a GeneralName.</summary>
    private static X509Extension Constraint(bool excludes, int tag, ReadOnlySpan<byte> subtree)
    {
        var writer = new AsnWriter(AsnEncodingRules.DER);
        using (writer.PushSequence())
        using (writer.PushSequence(new Asn1Tag(TagClass.ContextSpecific, excludes ? 1 : 0)))
        using (writer.PushSequence())
        {
            writer.WriteOctetString(subtree, new Asn1Tag(TagClass.ContextSpecific, tag));
        }

        return new X509Extension("2.5.29.30", writer.Encode(), critical: true);
    }
}

/// <summary>A certificate with exactly these extensions, and so without key identifiers.</summary>
internal sealed record Issued(string Name, Issued? Issuer, X509Extension[] Extensions)
{
    public AsymmetricAlgorithm Key { get; init; } = ECDsa.Create(ECCurve.NamedCurves.nistP256);

    public bool IsExpired { get; init; }

    public HashAlgorithmName Hash { get; init; } = HashAlgorithmName.SHA256;

    public RSASignaturePadding Padding { get; init; } = RSASignaturePadding.Pkcs1;

    public string Pem => LazyInitializer.EnsureInitialized(ref field, Sign);

    public static string Join(IEnumerable<Issued> certificates) =>
        string.Concat(certificates.Select(one => one.Pem).Distinct());

    private string Sign()
    {
        var request = new CertificateRequest(new X500DistinguishedName($"CN={Name}"), new PublicKey(Key), Hash);
        Array.ForEach(Extensions, request.CertificateExtensions.Add);
        var signer = Issuer ?? this;
        var now = TimeProvider.System.GetUtcNow();
        using var certificate = request.Create(
            new X500DistinguishedName($"CN={signer.Name}"),
            signer.Key is RSA rsa
                ? X509SignatureGenerator.CreateForRSA(rsa, Padding)
                : X509SignatureGenerator.CreateForECDsa((ECDsa)signer.Key),
            now.AddDays(-9),
            now.AddDays(IsExpired ? -2 : 9),
            [0x40, .. RandomNumberGenerator.GetBytes(8)]
        );
        return certificate.ExportCertificatePem() + "\n";
    }
}
