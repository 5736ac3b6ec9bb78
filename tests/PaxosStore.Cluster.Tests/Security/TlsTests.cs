using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Security;

/// <summary>With TLS a node encrypts all traffic, and accepts only certificates of the right authority.</summary>
[Trait("Suite", "Long")]
public class TlsTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly Dictionary<string, string> Etcdctl = new() { ["ETCDCTL_API"] = "3" };

    [SkippableFact]
    public async Task A_TLS_cluster_serves_only_clients_with_trusted_certificates()
    {
        Programs.Require(Target.Etcdctl);
        Programs.Require("curl");
        using var certificates = new TestCertificates();
        await using var cluster = await TestCluster.StartAsync(CreatePlan(certificates, "tls", 3, peers: true));
        await cluster.RunAsync(async () =>
        {
            foreach (var node in cluster.Nodes)
            {
                Assert.Equal(
                    "OK\n",
                    (await RunEtcdctlAsync(node, certificates.ClientArguments, "put", "k", node.Name)).Output
                );
                Assert.Equal(
                    $"k\n{node.Name}\n",
                    (await RunEtcdctlAsync(node, certificates.ClientArguments, "get", "k")).Output
                );
                await AssertCurlAsync(certificates, node, "--http1.1", "1.1");
                await AssertCurlAsync(certificates, node, "--http2", "2");
                await AssertPeersRefuseAsync(certificates, node, null);
                await AssertPeersRefuseAsync(certificates, node, certificates.At("stranger"));
            }

            await AssertClientsAreRefusedAsync(certificates, cluster.Nodes[0]);
            var members = await Programs.RunAsync(
                Target.ControlProgram(),
                ["member", "list", "--endpoints", cluster.Nodes[0].ClientUrl, .. certificates.ClientArguments]
            );
            Assert.True(
                members.ExitCode == 0
                    && members.Output.Contains(new Uri(cluster.Nodes[0].ClientUrl).Authority, StringComparison.Ordinal),
                members.ToString()
            );

            // Skip etcd: the nodes share their certificate files, so running etcd members would also use the untrusted
            // certificate.
            if (!Target.UnderTest.IsEtcd)
            {
                await AssertForeignPeerStaysOutAsync(certificates, cluster);
            }

            await new Membership(cluster).AddAsync();
        });
    }

    [SkippableFact]
    public async Task A_renewed_certificate_is_reloaded_and_an_invalid_one_is_ignored()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the test checks PaxosStore's log messages");
        using var certificates = new TestCertificates();
        await using var cluster = await TestCluster.StartAsync(CreatePlan(certificates, "rotation", 1, peers: false));
        await cluster.RunAsync(async () =>
        {
            var node = cluster.Nodes[0];
            var before = await GetServerSerialAsync(certificates, node);
            await WriteAsync(cluster.Clients[0]);

            var whole = await File.ReadAllTextAsync(certificates.At("server.crt"));
            await File.WriteAllTextAsync(certificates.At("server.crt"), whole[..(whole.Length / 2)]);
            await WaitAsync(
                () => GetServerSerialAsync(certificates, node),
                _ => node.LogSinceStart.Contains("keeping the previous ones: --cert-file", StringComparison.Ordinal)
            );
            Assert.Equal(before, await GetServerSerialAsync(certificates, node));

            var renewed = certificates.Renew("server");
            await WaitAsync(() => GetServerSerialAsync(certificates, node), serial => serial == renewed);
            await WriteAsync(cluster.Clients[0]);
            Assert.Single(node.LogSinceStart.Split('\n'), line =>
                line.Contains("keeping the previous ones", StringComparison.Ordinal)
            );
        });
    }

    [SkippableFact]
    public async Task Nodes_with_self_signed_certificates_form_a_cluster()
    {
        Programs.Require(Target.Etcdctl);
        using var certificates = new TestCertificates();
        var trusting = new SslClientAuthenticationOptions
        {
            RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null,
        };
        var plan = new ClusterPlan("auto-tls", 3, "--auto-tls", "--peer-auto-tls")
        {
            ClientScheme = "https",
            PeerScheme = "https",
            Tls = trusting,
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var node = cluster.Nodes[1];
            Assert.Equal(
                "OK\n",
                (
                    await RunEtcdctlAsync(
                        node,
                        ["--insecure-skip-tls-verify", "--insecure-transport=false"],
                        "put",
                        "k",
                        "v"
                    )
                ).Output
            );
            if (!Target.UnderTest.IsEtcd)
            {
                var made = Path.Combine(node.DataDirectory, "fixtures", "client", "cert.pem");
                Assert.Equal("k\nv\n", (await RunEtcdctlAsync(node, ["--cacert", made], "get", "k")).Output);
            }
        });
    }

    private static ClusterPlan CreatePlan(TestCertificates certificates, string purpose, int size, bool peers) =>
        new(purpose, size, peers ? [.. certificates.ClientFlags, .. certificates.PeerFlags] : certificates.ClientFlags)
        {
            ClientScheme = "https",
            PeerScheme = peers ? "https" : "http",
            Tls = certificates.Client,
        };

    private static Task<ProgramResult> RunEtcdctlAsync(MemberProcess node, string[] tls, params string[] arguments) =>
        Programs.RunAsync(
            Target.Etcdctl,
            ["--endpoints", node.ClientUrl, "--dial-timeout", "3s", "--command-timeout", "3s", .. tls, .. arguments],
            environment: Etcdctl
        );

    private static async Task AssertCurlAsync(
        TestCertificates certificates,
        MemberProcess node,
        string version,
        string shown
    )
    {
        var answer = await Programs.RunAsync(
            "curl",
            ["-s", version, "-w", " %{http_version}", .. certificates.ClientArguments, node.ClientUrl + "/health"]
        );
        Assert.Contains("\"health\":\"true\"", answer.Output, StringComparison.Ordinal);
        Assert.EndsWith(" " + shown, answer.Output, StringComparison.Ordinal);
    }

    private static async Task AssertClientsAreRefusedAsync(TestCertificates certificates, MemberProcess node)
    {
        string[] trusting = ["--cacert", certificates.At("ca.crt")];
        Assert.NotEqual(0, (await RunEtcdctlAsync(node, trusting, "get", "k")).ExitCode);
        Assert.NotEqual(
            0,
            (
                await RunEtcdctlAsync(
                    node,
                    [.. trusting, "--cert", certificates.At("stranger.crt"), "--key", certificates.At("stranger.key")],
                    "get",
                    "k"
                )
            ).ExitCode
        );
        if (!Target.UnderTest.IsEtcd)
        {
            Assert.Contains(
                "client refused subject=CN=stranger: it was not issued by a CA",
                node.LogSinceStart,
                StringComparison.Ordinal
            );
        }
    }

    /// <summary>
    /// Checks that a peer closes a connection with a wrong certificate, or none, before it sends anything.
    /// </summary>
    private static async Task AssertPeersRefuseAsync(
        TestCertificates certificates,
        MemberProcess node,
        string? identity
    )
    {
        using var tcp = new TcpClient("127.0.0.1", node.Ports.Peer);
        await using var tls = new SslStream(tcp.GetStream());
        using var limit = new CancellationTokenSource(Timeout);
        using var certificate = identity is null
            ? null
            : X509Certificate2.CreateFromPemFile(identity + ".crt", identity + ".key");
        var options = certificates.Client;
        options.TargetHost = "127.0.0.1";
        options.ClientCertificates = certificate is null ? [] : [certificate];
        try
        {
            await tls.AuthenticateAsClientAsync(options, limit.Token);
            Assert.Equal(0, await tls.ReadAsync(new byte[1], limit.Token));
        }
        catch (Exception e) when (e is AuthenticationException or IOException)
        {
            // The peer refused the handshake.
        }
    }

    /// <summary>
    /// Asserts that a member with a certificate from an untrusted CA cannot rejoin until it has a trusted certificate.
    /// </summary>
    private static async Task AssertForeignPeerStaysOutAsync(TestCertificates certificates, TestCluster cluster)
    {
        var node = cluster.Nodes[2];
        var others = cluster.Nodes.Take(2).ToArray();
        await node.StopAsync(Timeout);
        certificates.ReplaceWithUntrusted("peer");
        node.Start();
        await WaitAsync(
            () => Task.FromResult(others[0].LogSinceStart + others[1].LogSinceStart),
            log =>
                log.Contains("certificate refused", StringComparison.Ordinal)
                && log.Contains("it was not issued by a CA", StringComparison.Ordinal)
        );
        await WriteAsync(cluster.Clients[0]);
        Assert.DoesNotContain("ready to serve client requests", node.LogSinceStart, StringComparison.Ordinal);
        node.Kill();
        certificates.Renew("peer");
        node.Start();
        await node.WaitReadyAsync(Timeout);
        await cluster.WaitServingAsync(node, Timeout);
    }

    private static async Task WriteAsync(MemberClient client)
    {
        var request = new PutRequest { Key = ByteString.CopyFromUtf8("alive"), Value = ByteString.CopyFromUtf8("yes") };
        await client.Kv.PutAsync(request, deadline: MemberClient.Within(Timeout));
    }

    /// <summary>Returns the serial number of the node's certificate, as a new connection sees it.</summary>
    private static async Task<string> GetServerSerialAsync(TestCertificates certificates, MemberProcess node)
    {
        using var tcp = new TcpClient("127.0.0.1", node.Ports.Client);
        await using var tls = new SslStream(tcp.GetStream());
        var options = certificates.Client;
        options.TargetHost = "127.0.0.1";
        await tls.AuthenticateAsClientAsync(options);
        return ((X509Certificate2)tls.RemoteCertificate!).SerialNumber;
    }

    private static Task WaitAsync(Func<Task<string>> read, Func<string, bool> condition) =>
        Poll.UntilAsync(
            "the expected state is reached",
            async () => condition(await read()),
            interval: TimeSpan.FromMilliseconds(100)
        );
}
