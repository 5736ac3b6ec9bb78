using System.Net.Security;
using System.Net.Sockets;
using Etcdserverpb;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Cluster.Tests.ZooKeeper;

/// <summary>Tests TLS, certificate-based ACLs and user authentication on the ZooKeeper API.</summary>
[Trait("Suite", "Long")]
public sealed class ZooKeeperAccessTests : IDisposable
{
    private readonly TestCertificates _certificates = new();
    private readonly int _plaintextPort = FreePorts.One();
    private readonly int _tlsPort = FreePorts.One();

    [SkippableFact]
    public async Task TLS_certificates_and_users_control_access_to_znodes()
    {
        string[] flags =
        [
            .. _certificates.ClientFlags,
            "--zookeeper-listen-urls",
            $"tcp://127.0.0.1:{_plaintextPort},tls://127.0.0.1:{_tlsPort}",
        ];
        var plan = new ClusterPlan("zookeeper-access", 1, flags)
        {
            Target = Target.PaxosStore,
            ClientScheme = "https",
            Tls = _certificates.Client,
        };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            await AssertAclsUseJavaSubjectFormatAsync();
            await Kazoo.RunAsync("kazoo-api.py", $"127.0.0.1:{_tlsPort}", _certificates.Directory);
            await AssertOnlyUsersAreAdmittedAsync(cluster);
        });
    }

    public void Dispose() => _certificates.Dispose();

    private async Task AssertAclsUseJavaSubjectFormatAsync()
    {
        const string subject = @"CN=ann,1.2.840.113549.1.9.1=#1603614062,OU=Ops,O=Acme\, Inc.,ST=Bern,C=CH";
        using var ann = await ConnectAsync("ann, E=a@b, OU=Ops, O=\"Acme, Inc.\", S=Bern, C=CH");
        using var namesake = await ConnectAsync("ann");
        Assert.Contains($"x509:{subject}", (await ann.DoAsync(new ZkRequest(ZkOp.WhoAmI))).Names!);
        await ann.DoAsync(
            Create("/ann", acl: [new(ZkAcl.All, "x509", subject), ZkAcl.World(ZkAcl.Write)]),
            AddWatch("/ann", recursive: false)
        );
        Assert.Equal(ZkError.NoAuth, (await namesake.AskAsync(GetData("/ann"))).Error);
        for (var i = 0; i < 3; i++)
        {
            await namesake.DoAsync(SetData("/ann", $"{i}"));
            Assert.Equal(new ZkEvent(ZkEventType.DataChanged, "/ann"), await ann.ReceiveAsync());
        }

        Assert.Equal("2", (await ann.DoAsync(GetData("/ann"))).Data);
    }

    private async Task AssertOnlyUsersAreAdmittedAsync(TestCluster cluster)
    {
        var auth = cluster.Clients[0].Auth;
        foreach (var user in (string[])["root", "ann"])
        {
            await auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = "secret" });
        }

        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await cluster.Clients[0].CloseAllApisAsync("secret");

        using var certified = await ConnectAsync("ann, O=Acme");
        using var stranger = await ConnectAsync("bob");
        using var clear = await ZkClient.ConnectAsync(_plaintextPort);
        await certified.DoAsync(Create("/open"), Create("/app", acl: [ZkAcl.Digest("app:own")]));
        foreach (var client in (ZkClient[])[clear, stranger])
        {
            foreach (var attempt in (ZkRequest[])[Ping(), Auth("ann:wrong"), Auth("bob:secret")])
            {
                await client.DoAsync(attempt);
                foreach (
                    var request in (ZkRequest[])[GetData("/open"), Delete("/open"), AddWatch("/", recursive: true)]
                )
                {
                    Assert.Equal(ZkError.NoAuth, (await client.AskAsync(request)).Error);
                }
            }

            await client.DoAsync(Auth("ann:secret"), GetData("/open"), SetData("/open", ""));
        }

        // Applications also send digest credentials for their own ACLs. These do not belong to a user of the store.
        foreach (var client in (ZkClient[])[clear, certified])
        {
            await client.DoAsync(Auth("app:own"), GetData("/app"), SetData("/app", ""));
        }
    }

    /// <param name="name">The subject of the client's certificate, after <c>CN=</c>.</param>
    private async Task<ZkClient> ConnectAsync(string name)
    {
        using var certificate = _certificates.Issue(name).Load();
        var options = _certificates.Client;
        options.TargetHost = "localhost";
        options.ClientCertificates = [certificate];
        options.AllowTlsResume = false;
        var stream = new SslStream(new TcpClient("127.0.0.1", _tlsPort).GetStream());
        await stream.AuthenticateAsClientAsync(options);
        var client = new ZkClient(stream);
        await client.HandshakeAsync();
        return client;
    }
}
