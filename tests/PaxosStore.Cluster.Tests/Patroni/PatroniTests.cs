using System.Diagnostics;
using Authpb;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Cluster.Tests.ZooKeeper;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Patroni;

/// <summary>Runs Patroni and PostgreSQL on a three-node store and injects failures into both systems.</summary>
[Collection(ProcessCollection.Name)]
[Trait("Suite", "Long")]
public sealed class PatroniTests(ITestOutputHelper output)
{
    private static readonly TimeSpan RecoveryTimeout = PatroniCluster.Ttl + TimeSpan.FromSeconds(40);

    [SkippableFact]
    public async Task PostgreSQL_fails_over_through_the_etcd_API_only_when_necessary()
    {
        PatroniCluster.RequirePrograms();
        using var certificates = new TestCertificates();
        var plan = new ClusterPlan("patroni", 3, [.. certificates.ClientFlags, .. certificates.PeerFlags])
        {
            ClientScheme = "https",
            PeerScheme = "https",
            Tls = certificates.Client,
        };
        await using var store = await TestCluster.StartAsync(plan);
        await store.RunAsync(async () =>
        {
            await EnableAuthAsync(store);
            await using var patroni = new PatroniCluster("etcd3", (folder, _) => Store(store, certificates, folder));
            await patroni.RunAsync(async () =>
            {
                await patroni.StartAsync();
                await AssertReplicatesAsync(patroni);
                await AssertSwitchesOverAsync(patroni);
                await AssertFailoverAsync(patroni);
                await AssertRoleSurvivesStoreLeaderChangesAsync(store, patroni);
                await AssertDemotesWithoutTheStoreAsync(store, patroni);
                await AssertStaysPrimaryInFailsafeModeAsync(store, patroni);
            });
        });
    }

    /// <summary>Each Patroni member uses one node as its local Consul agent.</summary>
    [SkippableFact]
    public async Task PostgreSQL_fails_over_through_the_Consul_API()
    {
        PatroniCluster.RequirePrograms();
        Programs.Require("/usr/lib/python3/dist-packages/consul");
        var ports = FreePorts.Take(3);
        var plan = new ClusterPlan("patroni-consul", 3, [])
        {
            FlagsOf = i => ["--consul-listen-urls", $"http://127.0.0.1:{ports[i]}", "--consul-dns-port", "0"],
        };
        await using var store = await TestCluster.StartAsync(plan);
        await store.RunAsync(async () =>
        {
            await using var patroni = new PatroniCluster("consul", (_, i) => [$"host: 127.0.0.1:{ports[i]}"]);
            await patroni.RunAsync(async () =>
            {
                await patroni.StartAsync();
                await AssertReplicatesAsync(patroni);
                await AssertSwitchesOverAsync(patroni);
                await AssertFailoverAsync(patroni);
                var leader = await patroni.WaitHealthyAsync(RecoveryTimeout);
                await MoveLeaderAwayAsync(store, patroni.Members.ToList().IndexOf(leader));
                await AssertRoleSurvivesStoreLeaderLossAsync(store, leader);
            });
        });
    }

    /// <summary>Patroni authenticates with a client certificate, and its ACLs refer to that certificate.</summary>
    [SkippableFact]
    public async Task PostgreSQL_fails_over_through_the_ZooKeeper_API()
    {
        PatroniCluster.RequirePrograms();
        Kazoo.Require();
        using var certificates = new TestCertificates();
        var hosts = FreePorts.Take(3).Select(port => $"127.0.0.1:{port}").ToArray();
        await using var store = await TestCluster.StartAsync(
            new ClusterPlan("patroni-zookeeper", 3, certificates.ClientFlags)
            {
                ClientScheme = "https",
                Tls = certificates.Client,
                FlagsOf = i => ["--zookeeper-listen-urls", $"tls://{hosts[i]}"],
            }
        );
        await store.RunAsync(async () =>
        {
            await EnableAuthAsync(store);
            await using var patroni = new PatroniCluster("zookeeper", (folder, _) =>
                [
                    $"hosts: {string.Join(',', hosts)}",
                    "use_ssl: true",
                    .. Files(certificates, folder),
                    "set_acls:",
                    "  CN=client: [ALL]",
                ]
            );
            await patroni.RunAsync(async () =>
            {
                await patroni.StartAsync();
                await AssertReplicatesAsync(patroni);
                await AssertSwitchesOverAsync(patroni);
                await AssertFailoverAsync(patroni);
                await AssertRoleSurvivesStoreLeaderLossAsync(store, await patroni.WaitHealthyAsync(RecoveryTimeout));
            });
        });
    }

    private static IReadOnlyList<string> Store(TestCluster store, TestCertificates certificates, string folder) =>
        [
            $"hosts: {string.Join(',', store.Nodes.Select(n => $"127.0.0.1:{n.Ports.Client}"))}",
            "protocol: https",
            .. Files(certificates, folder),
            "username: patroni",
            "password: secret",
        ];

    /// <summary>Copies the certificates to a folder that Patroni can read, and returns the matching settings.</summary>
    private static string[] Files(TestCertificates certificates, string folder)
    {
        foreach (var file in (string[])["ca.crt", "client.crt", "client.key"])
        {
            File.Copy(certificates.At(file), Path.Combine(folder, file), overwrite: true);
        }

        return [$"cacert: {folder}/ca.crt", $"cert: {folder}/client.crt", $"key: {folder}/client.key"];
    }

    /// <summary>
    /// Enables authentication and adds a user that can access only Patroni's keys. The test's clients authenticate by
    /// certificate.
    /// </summary>
    private static async Task EnableAuthAsync(TestCluster store)
    {
        var auth = store.Clients[0].Auth;
        var service = new Permission
        {
            PermType = Permission.Types.Type.Readwrite,
            Key = ByteString.CopyFromUtf8("/service/"),
            RangeEnd = ByteString.CopyFromUtf8("/service0"),
        };
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "patroni" });
        await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "patroni", Perm = service });
        foreach (var (user, role) in new[] { ("root", "root"), ("client", "root"), ("patroni", "patroni") })
        {
            await auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = "secret" });
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = role });
        }

        await auth.AuthEnableAsync(new AuthEnableRequest());
    }

    private static async Task AssertReplicatesAsync(PatroniCluster patroni)
    {
        var leader = await patroni.WaitHealthyAsync(RecoveryTimeout);
        Assert.Equal(
            0,
            (await leader.SqlAsync("CREATE TABLE t (id bigserial, at timestamptz DEFAULT now())")).ExitCode
        );
        Assert.Equal(0, (await leader.SqlAsync("INSERT INTO t SELECT FROM generate_series(1, 100)")).ExitCode);
        foreach (var replica in patroni.Members.Where(m => m != leader))
        {
            await PatroniCluster.UntilAsync($"{replica.Name} has the rows", RecoveryTimeout, async () =>
                (await replica.SqlAsync("SELECT count(*) FROM t")).Output.Trim() == "100"
            );
        }
    }

    private async Task AssertSwitchesOverAsync(PatroniCluster patroni)
    {
        var leader = await patroni.WaitHealthyAsync(RecoveryTimeout);
        var candidate = patroni.Members.First(m => m != leader);
        var stopwatch = Stopwatch.StartNew();
        var result = await patroni.ControlAsync(
            "switchover",
            PatroniMember.Scope,
            "--candidate",
            candidate.Name,
            "--force"
        );
        Assert.True(
            result.ExitCode == 0 && result.Output.Contains("Successfully switched over", StringComparison.Ordinal),
            result.ToString()
        );
        Assert.Equal(candidate, await patroni.WaitHealthyAsync(RecoveryTimeout));
        Measurements.Report(output, $"patroni: switched over after {stopwatch.Elapsed.TotalSeconds:F1} s");
    }

    private async Task AssertFailoverAsync(PatroniCluster patroni)
    {
        var leader = await patroni.WaitHealthyAsync(RecoveryTimeout);
        var rows = (await leader.SqlAsync("SELECT count(*) FROM t")).Output;
        var stopwatch = Stopwatch.StartNew();
        leader.Kill();
        var successor = await patroni.WaitFailoverAsync(leader, RecoveryTimeout);
        Measurements.Report(
            output,
            $"patroni: failed over {stopwatch.Elapsed.TotalSeconds:F1} s after kill -9 of the leader (TTL "
                + $"{PatroniCluster.Ttl.TotalSeconds} s)"
        );
        Assert.Equal(rows, (await successor.SqlAsync("SELECT count(*) FROM t")).Output);
        leader.Start();
        await patroni.WaitHealthyAsync(RecoveryTimeout, except: leader.Name);
    }

    private static async Task AssertRoleSurvivesStoreLeaderChangesAsync(TestCluster store, PatroniCluster patroni)
    {
        var leader = await patroni.WaitHealthyAsync(RecoveryTimeout);
        await AssertRoleSurvivesStoreLeaderLossAsync(store, leader);
        var paused = store.Nodes[await store.LeaderAsync(TimeSpan.FromSeconds(20))];
        paused.Pause();
        await PatroniCluster.StaysLeaderAsync(leader, PatroniCluster.Ttl + TimeSpan.FromSeconds(5));
        paused.Resume();
        await PatroniCluster.StaysLeaderAsync(leader, TimeSpan.FromSeconds(5));
    }

    private static async Task AssertRoleSurvivesStoreLeaderLossAsync(TestCluster store, PatroniMember leader)
    {
        store.Nodes[await store.LeaderAsync(TimeSpan.FromSeconds(20))].Kill();
        await PatroniCluster.StaysLeaderAsync(leader, TimeSpan.FromSeconds(12));
        await store.StartAllAsync();
    }

    /// <summary>Transfers leadership to another node if the node at <paramref name="index"/> is the leader.</summary>
    private static async Task MoveLeaderAwayAsync(TestCluster store, int index)
    {
        if (await store.LeaderAsync(TimeSpan.FromSeconds(20)) != index)
        {
            return;
        }

        var next = await store.Clients[(index + 1) % store.Clients.Length].Maintenance.StatusAsync(new StatusRequest());
        await store
            .Clients[index]
            .Maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = next.Header.MemberId });
    }

    private async Task AssertDemotesWithoutTheStoreAsync(TestCluster store, PatroniCluster patroni)
    {
        var leader = await patroni.WaitHealthyAsync(RecoveryTimeout);
        foreach (var node in store.Nodes.Take(2))
        {
            node.Kill();
        }

        var stopwatch = Stopwatch.StartNew();
        await PatroniCluster.UntilAsync("the leader demotes itself", RecoveryTimeout, async () =>
            await leader.IsPrimaryAsync() == false
        );
        Measurements.Report(
            output,
            $"patroni: demoted {stopwatch.Elapsed.TotalSeconds:F1} s after the store lost its quorum"
        );
        Assert.Null(await patroni.LeaderAsync());
        stopwatch.Restart();
        await store.StartAllAsync();
        await patroni.WaitHealthyAsync(RecoveryTimeout);
        Measurements.Report(
            output,
            $"patroni: healthy again {stopwatch.Elapsed.TotalSeconds:F1} s after the store's nodes were started"
        );
    }

    private static async Task AssertStaysPrimaryInFailsafeModeAsync(TestCluster store, PatroniCluster patroni)
    {
        var leader = await patroni.WaitHealthyAsync(RecoveryTimeout);
        await leader.ConfigureAsync("""{ "failsafe_mode": true }""");

        // The leader writes this key, with the list of members, once failsafe mode is active.
        var key = ByteString.CopyFromUtf8($"/service/{PatroniMember.Scope}/failsafe");
        await PatroniCluster.UntilAsync("the leader has enabled failsafe mode", RecoveryTimeout, async () =>
            (await store.Clients[0].Kv.RangeAsync(new RangeRequest { Key = key })).Count == 1
        );
        foreach (var node in store.Nodes.Take(2))
        {
            node.Kill();
        }

        await PatroniCluster.StaysLeaderAsync(leader, PatroniCluster.Ttl + TimeSpan.FromSeconds(10));
        await store.StartAllAsync();
        Assert.Equal(leader, await patroni.WaitHealthyAsync(RecoveryTimeout));
    }
}
