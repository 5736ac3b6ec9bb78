using System.Security.Cryptography.X509Certificates;
using PaxosStore.Cli.Setup.Tls;
using PaxosStore.Node.Network.Tls;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests <c>paxosctl tls</c>. Cluster.Tests runs members with these certificates.</summary>
public sealed class CertificateTests : IDisposable
{
    private const string MemberHost = "member.paxosstore.internal";

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Only_members_get_host_names_and_only_the_owner_can_read_keys()
    {
        await InitAsync("n1=10.0.0.1,db1.example.com,::1");
        (await TlsAsync("issue", "alice")).AssertSuccess();

        using var member = Load("n1");
        Assert.All(["10.0.0.1", "db1.example.com", "::1", MemberHost], host =>
            Assert.True(member.MatchesHostname(host))
        );
        using var client = Load("alice");
        Assert.False(client.MatchesHostname(MemberHost));
        if (!OperatingSystem.IsWindows())
        {
            foreach (var name in (string[])["ca", "n1", "alice", "root"])
            {
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(At($"{name}.key")));
            }
        }
    }

    [Fact]
    public async Task An_application_with_an_address_gets_no_certificate_of_a_member()
    {
        await InitAsync("n1=10.0.0.1");
        (await TlsAsync("issue", "app=10.0.0.9")).AssertSuccess();
        (await TlsAsync("issue", "n2=10.0.0.2", "--member")).AssertSuccess();

        using var application = Load("app");
        using var member = Load("n2");
        Assert.True(application.MatchesHostname("10.0.0.9"));
        Assert.False(application.MatchesHostname(MemberHost));
        Assert.True(member.MatchesHostname(MemberHost));
    }

    [Fact]
    public async Task All_that_was_issued_is_renewed_at_once()
    {
        await InitAsync("n1=10.0.0.1", "--days=1");
        (await TlsAsync("issue", "patroni", "--days=1")).AssertSuccess();

        var run = (await TlsAsync("renew", "--all")).AssertSuccess();

        Assert.Equal(["n1.crt", "patroni.crt", "root.crt"], run.Lines.Skip(1).Select(line => line.Split(' ')[0]));
        using var renewed = Load("patroni");
        Assert.True(renewed.NotAfter - renewed.NotBefore > TimeSpan.FromDays(364));
    }

    [Fact]
    public async Task A_renewal_keeps_the_key_and_the_addresses()
    {
        await InitAsync("n1=10.0.0.1", "--days=1");
        using var old = Load("n1");

        (await TlsAsync("renew", "n1", "--days=3650")).AssertSuccess();

        using var renewed = Load("n1");
        using var authority = Load("ca");
        Assert.Equal(old.GetPublicKey(), renewed.GetPublicKey());
        Assert.True(renewed.MatchesHostname("10.0.0.1"));
        Assert.Equal(authority.NotAfter, renewed.NotAfter);
    }

    [Fact]
    public async Task A_user_gets_a_private_PKCS12_file_that_follows_renewals()
    {
        await InitAsync("n1=10.0.0.1", "--days=1");
        (await TlsAsync("issue", "alice")).AssertSuccess();
        (await TlsAsync("renew", "root", "n1")).AssertSuccess();

        Assert.False(File.Exists(At("n1.p12")));
        foreach (var name in (string[])["root", "alice"])
        {
            var path = At($"{name}.p12");
            using var pem = Load(name);
            using var bundle = X509CertificateLoader.LoadPkcs12FromFile(path, "");
            Assert.Equal(pem.RawData, bundle.RawData);
            Assert.True(bundle.HasPrivateKey);
            if (!OperatingSystem.IsWindows())
            {
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
            }
        }

        File.Delete(At("alice.key"));
        (await TlsAsync("renew", "alice")).AssertSuccess();
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_revocation_covers_earlier_certificates_and_fails_until_the_members_have_it()
    {
        await InitAsync("n1=10.0.0.1");
        (await TlsAsync("issue", "app", "other")).AssertSuccess();
        using var first = Load("app");
        using var root = Load("root");
        (await TlsAsync("renew", "app")).AssertSuccess();
        using var second = Load("app");
        await using var stranger = await ApiHost.StartAsync();

        var run = await TlsAsync("revoke", "app", "root", "n1", "--gone", Run.GetEndpoints(stranger));

        run.AssertFailure(Ctl.Failure, "The revocation is incomplete");
        Assert.DoesNotContain("ssh", run.Error, StringComparison.Ordinal);
        var list = RevocationList.Parse("", "", await File.ReadAllBytesAsync(At("ca.crl")));
        using var newRoot = Load("root");
        using var other = Load("other");
        Assert.Equal(
            [true, true, true, false, false],
            ((X509Certificate2[])[first, second, root, newRoot, other]).Select(c =>
                list.Contains(RevocationList.KeyOf(c))
            )
        );
        Assert.NotEqual(root.GetPublicKey(), newRoot.GetPublicKey());
        Assert.Empty(Directory.GetFiles(At(""), "app.*"));
        Assert.Empty(Directory.GetFiles(At(""), "n1.*"));
        (await TlsAsync("revoke", "other", "n2", Run.GetEndpoints(stranger))).AssertFailure(Ctl.Failure, "for n2");
        Assert.True(File.Exists(At("other.crt")));
    }

    [Fact]
    public async Task A_members_old_certificate_stays_valid_until_the_second_step_of_its_revocation()
    {
        await InitAsync("n1=10.0.0.1");
        var authority = new CertificateAuthority(At(""));
        using var old = Load("n1");

        Assert.Single(authority.Revoke(["n1"], days: 1, keepsMembers: true));
        Assert.Empty(authority.Revoke(["n1"], days: 1, keepsMembers: true));
        Assert.Equal(0, authority.Files.ReadRevocations().Status.Count);

        authority.RevokePending(authority.ListPending());
        Assert.True(authority.Files.ReadRevocations().Contains(RevocationList.KeyOf(old)));
        Assert.Equal(1, authority.Files.ReadRevocations().Status.Count);
        Assert.Empty(authority.ListPending());
    }

    [Fact]
    public async Task A_rotation_also_ends_the_CA_of_an_earlier_one_whose_state_is_lost()
    {
        await InitAsync("n1=10.0.0.1");
        var authority = new CertificateAuthority(At(""));
        authority.Rotation.Advance();
        authority.Rotation.WriteTrust();
        Directory.Delete(At("rotation"), recursive: true);
        var stolen = authority.ListTrusted();

        while (authority.Rotation.Phase < RotationPhase.TrustNew)
        {
            authority.Rotation.Advance();
            authority.Rotation.WriteTrust();
        }

        Assert.Equal(2, stolen.Count);
        Assert.DoesNotContain(Assert.Single(authority.ListTrusted()), stolen);
    }

    [Theory]
    [InlineData("no member is available", "revoke", "n1", "--endpoints=127.0.0.1:1")]
    [InlineData("no member is available", "rotate-ca", "--endpoints=127.0.0.1:1")]
    [InlineData("n1.crt exists", "issue", "n2=10.0.0.2", "n1=10.0.0.9")]
    [InlineData("can't name a certificate", "issue", "../n2")]
    [InlineData("can't name a certificate", "renew", "ca")]
    [InlineData("omit the scheme and the port", "issue", "n2=10.0.0.2:2379")]
    [InlineData("given twice", "issue", "n2=a", "n2=b")]
    [InlineData("check the name", "renew", "n2")]
    [InlineData("either names or --all", "renew")]
    [InlineData("a member needs its address", "issue", "n2", "--member")]
    [InlineData("only members have", "issue", "app=MEMBER.paxosstore.internal")]
    [InlineData("only members have", "issue", "app=*.paxosstore.internal")]
    public async Task A_refusal_changes_no_file(string message, params string[] arguments)
    {
        await InitAsync("n1=10.0.0.1");
        File.Delete(At("root.crt"));
        File.Delete(At("root.key"));
        File.Delete(At("root.p12"));
        var before = ReadAll();

        var run = await TlsAsync(arguments);

        Assert.NotEqual(Ctl.Success, run.Code);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        Assert.Equal(before, ReadAll());
    }

    private async Task InitAsync(params string[] arguments) =>
        (await Run.Async(["init", .. arguments, "--dir", _folder.Path])).AssertSuccess();

    private string At(string name) => _folder.At(Path.Combine("tls", name));

    private Task<Run> TlsAsync(params string[] arguments) => Run.Async(["tls", .. arguments, "--dir", At("")]);

    private string[] ReadAll() => [.. Directory.GetFiles(At("")).Order().Select(File.ReadAllText)];

    private X509Certificate2 Load(string name) =>
        X509Certificate2.CreateFromPemFile(At($"{name}.crt"), At($"{name}.key"));
}
