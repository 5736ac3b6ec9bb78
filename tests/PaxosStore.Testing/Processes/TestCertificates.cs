using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// The certificates of one cluster, as files: <c>ca.crt</c>, and <c>.crt</c> and <c>.key</c> of <c>server</c>,
/// <c>peer</c> and <c>client</c>.
/// </summary>
internal sealed class TestCertificates : IDisposable
{
    private readonly TestAuthority _authority = new("authority");
    private readonly TestAuthority _untrustedAuthority = new("other");
    private readonly X509Certificate2 _client;

    public TestCertificates()
    {
        Directory = System.IO.Directory.CreateTempSubdirectory("paxosstore-certificates-").FullName;
        File.WriteAllText(At("ca.crt"), _authority.Pem);
        foreach (var name in (string[])["server", "peer", "client"])
        {
            Renew(name);
        }

        _untrustedAuthority.Issue("stranger").Write(Directory, "stranger");
        using var client = X509Certificate2.CreateFromPemFile(At("client.crt"), At("client.key"));
        _client = X509CertificateLoader.LoadPkcs12(client.Export(X509ContentType.Pkcs12), null);
    }

    /// <summary>Gets the directory of the files.</summary>
    public string Directory { get; }

    /// <summary>Gets the flags with which a member serves only clients with a certificate.</summary>
    public string[] ClientFlags =>
        [
            "--cert-file",
            At("server.crt"),
            "--key-file",
            At("server.key"),
            "--client-cert-auth",
            "--trusted-ca-file",
            At("ca.crt"),
        ];

    /// <summary>Gets the flags with which a member accepts only peers with a certificate.</summary>
    public string[] PeerFlags =>
        [
            "--peer-cert-file",
            At("peer.crt"),
            "--peer-key-file",
            At("peer.key"),
            "--peer-client-cert-auth",
            "--peer-trusted-ca-file",
            At("ca.crt"),
        ];

    /// <summary>Gets TLS options of a trusted client.</summary>
    public SslClientAuthenticationOptions Client =>
        new() { CertificateChainPolicy = CreateChainPolicy(_authority), ClientCertificates = [_client] };

    /// <summary>Gets TLS flags for etcdctl and paxosctl.</summary>
    public string[] ClientArguments =>
        ["--cacert", At("ca.crt"), "--cert", At("client.crt"), "--key", At("client.key")];

    public string At(string name) => Path.Combine(Directory, name);

    /// <summary>Issues an additional certificate that the members trust.</summary>
    public TestIdentity Issue(string name) => _authority.Issue(name);

    /// <summary>Replaces a certificate and its key. Returns the new serial number.</summary>
    public string Renew(string name)
    {
        var identity = _authority.Issue(name);
        identity.Write(Directory, name);
        return identity.Serial;
    }

    /// <summary>Replaces a certificate with a certificate from an untrusted authority.</summary>
    public void ReplaceWithUntrusted(string name) => _untrustedAuthority.Issue(name).Write(Directory, name);

    public void Dispose()
    {
        _client.Dispose();
        _authority.Dispose();
        _untrustedAuthority.Dispose();
        System.IO.Directory.Delete(Directory, recursive: true);
    }

    private static X509ChainPolicy CreateChainPolicy(TestAuthority authority)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.Add(authority.Certificate);
        return policy;
    }
}
