using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Node.Network.Tls;

namespace PaxosStore.Node.Tests.Network.Tls;

/// <summary>Tests the validation of peer certificates on inbound and outbound connections.</summary>
public sealed class PeerTlsTests : IDisposable
{
    private const string Inbound = "127.0.0.1:52824";
    private const string Outbound = "127.0.0.1";
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-peers-").FullName;
    private readonly TestAuthority _authority = new("authority");
    private readonly TestAuthority _other = new("other");

    public void Dispose()
    {
        _authority.Dispose();
        _other.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public void All_peers_need_a_trusted_issuer_and_outbound_peers_need_a_matching_address()
    {
        using var tls = Open(Files());

        Assert.True(Accepts(tls, _authority.Issue("peer"), Inbound));
        Assert.True(Accepts(tls, _authority.Issue("peer"), Outbound));
        Assert.False(Accepts(tls, _other.Issue("peer"), Inbound));
        Assert.False(Accepts(tls, _other.Issue("peer"), Outbound));
        Assert.True(Accepts(tls, _authority.Issue("peer", ["10.0.0.9"]), Inbound));
        Assert.False(Accepts(tls, _authority.Issue("peer", ["10.0.0.9"]), Outbound));
        Assert.True(Accepts(tls, _authority.Issue("peer", ["n2.example"]), "n2.example"));
        Assert.True(Accepts(tls, _authority.Issue("peer", ["::1"]), "::1"));
        Assert.False(tls.Accepts(null, null, Inbound, CertificateUse.Client, out _));
    }

    [Fact]
    public void A_certificate_without_the_required_key_usage_is_rejected()
    {
        using var tls = Open(Files());

        Assert.False(Accepts(tls, _authority.Issue("peer", client: false), Inbound));
        Assert.False(Accepts(tls, _authority.Issue("peer", server: false), Outbound));
    }

    [Fact]
    public void Allowed_common_names_apply_in_both_directions()
    {
        using var tls = Open(Files() + "\npeer-cert-allowed-cn = \"n1,n2\"");
        foreach (var remote in (string[])[Inbound, Outbound])
        {
            Assert.True(Accepts(tls, _authority.Issue("n2"), remote));
            Assert.False(Accepts(tls, _authority.Issue("alice"), remote));
        }
    }

    [Fact]
    public void Auto_tls_does_not_disable_validation_when_a_certificate_is_configured() =>
        Assert.False(Accepts(Open(Files() + "\npeer-auto-tls = true"), _other.Issue("peer"), Inbound));

    [Fact]
    public void Auto_tls_accepts_any_certificate()
    {
        using var tls = Open("peer-auto-tls = true");

        Assert.True(Accepts(tls, _other.Issue("peer"), Outbound));
        Assert.True(tls.Accepts(null, null, Inbound, CertificateUse.Client, out _));
    }

    [Fact]
    public void Without_https_there_is_no_TLS() =>
        Assert.Null(PeerTls.Open(TestMember.Settings(), NullLogger.Instance, TimeProvider.System));

    private static bool Accepts(PeerTls tls, TestIdentity identity, string remote)
    {
        using var certificate = identity.Load();
        return tls.Accepts(
            certificate,
            null,
            remote,
            remote == Inbound ? CertificateUse.Client : CertificateUse.Server,
            out _
        );
    }

    private string Files()
    {
        _authority.Issue("self").Write(_directory, "self");
        File.WriteAllText(Path.Combine(_directory, "ca.crt"), _authority.Pem);
        return $"""
            peer-cert-file = "{_directory}/self.crt"
            peer-key-file = "{_directory}/self.key"
            peer-trusted-ca-file = "{_directory}/ca.crt"
            """;
    }

    private PeerTls Open(string flags)
    {
        var settings = TestMember.Settings(
            $"""
            data-dir = "{_directory}/data"
            listen-peer-urls = "https://127.0.0.1:2380"
            initial-advertise-peer-urls = "https://127.0.0.1:2380"
            {flags}
            """
        );
        return PeerTls.Open(settings, NullLogger.Instance, TimeProvider.System)!;
    }
}
