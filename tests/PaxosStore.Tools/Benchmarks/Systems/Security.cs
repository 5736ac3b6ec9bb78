using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Testing;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>The certificates of a benchmark with mutual TLS on all ports. Each client's names its user.</summary>
internal sealed class Security : IDisposable
{
    /// <summary>The administrator.</summary>
    public const string Root = "root";

    /// <summary>The user of the small requests, who may read and write one prefix.</summary>
    public const string App = "app";

    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-bench-tls-").FullName;
    private readonly TestAuthority _authority = new("benchmark");
    private readonly Dictionary<string, SslStreamCertificateContext> _clients = [];

    public Security()
    {
        File.WriteAllText(Path.Combine(_directory, "ca.crt"), _authority.Pem);
        _authority.Issue("member").Write(_directory, "member");
        foreach (var user in (string[])[Root, App])
        {
            _clients[user] = SslStreamCertificateContext.Create(_authority.Issue(user).Load(), null, offline: true);
        }
    }

    /// <summary>Gets the flags for a member, which etcd and PaxosStore have in common.</summary>
    public IEnumerable<string> MemberFlags => [.. GetFlags("--"), .. GetFlags("--peer-")];

    /// <summary>Returns a handler that signs in as a user. It resumes no session, like etcd's Go client.</summary>
    public SocketsHttpHandler CreateHandler(string user) =>
        new()
        {
            UseProxy = false,
            SslOptions = new SslClientAuthenticationOptions
            {
                AllowTlsResume = false,
                ClientCertificateContext = _clients[user],
                CertificateChainPolicy = new X509ChainPolicy
                {
                    TrustMode = X509ChainTrustMode.CustomRootTrust,
                    CustomTrustStore = { _authority.Certificate },
                    RevocationMode = X509RevocationMode.NoCheck,
                },
            },
        };

    public void Dispose()
    {
        _authority.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    private string[] GetFlags(string prefix) =>
        [
            $"{prefix}cert-file={_directory}/member.crt",
            $"{prefix}key-file={_directory}/member.key",
            $"{prefix}trusted-ca-file={_directory}/ca.crt",
            $"{prefix}client-cert-auth",
        ];
}
