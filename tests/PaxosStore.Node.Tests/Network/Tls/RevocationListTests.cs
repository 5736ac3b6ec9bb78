using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using PaxosStore.Node.Network.Tls;

namespace PaxosStore.Node.Tests.Network.Tls;

/// <summary>No form of a file leaves a revoked certificate valid without an error.</summary>
public sealed class RevocationListTests
{
    [Fact]
    public void A_list_may_encode_the_name_of_its_issuer_in_another_way()
    {
        using var authority = new TestAuthority("ca");
        using var certificate = authority.Issue("app").Load();
        using var key = authority.Certificate.GetECDsaPrivateKey()!;
        var issuer = new X500DistinguishedNameBuilder();
        issuer.Add("2.5.4.3", "CA", UniversalTagNumber.BMPString);
        var builder = new CertificateRevocationListBuilder();
        builder.AddEntry(certificate);
        var list = builder.Build(
            issuer.Build(),
            X509SignatureGenerator.CreateForECDsa(key),
            crlNumber: 1,
            DateTimeOffset.UtcNow.AddDays(1),
            HashAlgorithmName.SHA256,
            X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([1])
        );

        Assert.True(RevocationList.Parse("--crl", "ca.crl", list).Contains(RevocationList.KeyOf(certificate)));
    }

    [Fact]
    public void A_file_with_an_unreadable_part_is_refused()
    {
        using var authority = new TestAuthority("ca");
        var pem = Encoding.ASCII.GetBytes(authority.Revoke(authority.Issue("app")));
        var der = RevocationList.Split(pem)[0];

        byte[][] files =
        [
            [.. pem, .. der],
            [.. der, .. der],
            [.. der, .. pem],
            [.. pem, .. pem[..^40]],
        ];

        Assert.All(files, file => Assert.Throws<MemberStartupException>(() => RevocationList.Parse("", "", file)));
    }
}
