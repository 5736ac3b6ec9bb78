using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Cluster.Tests.ZooKeeper;

/// <summary>Migrates a secured ZooKeeper, and compares what its clients see before and after.</summary>
[Trait("Suite", "Long")]
public sealed class ZooKeeperSaslTests
{
    private static readonly string Jaas = Path.Combine(AppContext.BaseDirectory, "ZooKeeper", "jaas.txt");

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task A_copy_with_sasl_acls_and_a_9_MB_znode_serves_Java_and_kazoo_as_ZooKeeper_does()
    {
        RealZooKeeper.Require();
        Kazoo.Require();
        await using var real = await RealZooKeeper.StartAsync(
            2000,
            $"java.security.auth.login.config={Jaas}",
            "zookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
            "zookeeper.extendedTypesEnabled=false",
            "jute.maxbuffer=16777216"
        );
        int[] ports = [.. FreePorts.Take(3)];
        await using var cluster = TestCluster.Prepare(
            new ClusterPlan("zookeeper-sasl", 3)
            {
                Target = Target.PaxosStore,
                FlagsOf = i =>
                    [
                        $"--zookeeper-listen-urls=tcp://127.0.0.1:{ports[i]}",
                        $"--zookeeper-jaas-file={Jaas}",
                        "--max-request-bytes=16777216",
                        "--request-timeout=30s",
                    ],
            }
        );
        await cluster.RunAsync(async () =>
        {
            await cluster.StartAllAsync();
            await CopyAsync(real.Port, ports[0], otherMember: ports[1]);

            foreach (var port in (int[])[real.Port, ports[0]])
            {
                await CheckClientsAsync(port);
            }
        });
    }

    private static async Task CopyAsync(int from, int to, int otherMember)
    {
        var data = new string('x', 9_000_000);
        using var source = await ZkClient.ConnectAsync(from);
        await source.DoAsync([.. Enumerable.Repeat(SetData("/", "raises the zxid"), 100)]);
        await source.DoAsync(
            Create("/large", data),
            Create("/secured", "topics", acl: [new(ZkAcl.All, "sasl", "kafka")])
        );

        var copy = await Programs.RunAsync(
            Target.ControlProgram(),
            [
                "migrate",
                "zookeeper",
                "--yes",
                $"127.0.0.1:{from}",
                $"127.0.0.1:{to}",
                "--sasl",
                "--user=kafka:secret",
                "--timeout=60",
            ],
            timeout: Ensemble.MaxWait
        );

        Assert.True(copy.ExitCode == 0, copy.ToString());
        using var client = await Ensemble.RetryAsync(() => ZkClient.ConnectAsync(otherMember));
        Assert.Equal(data, (await client.DoAsync(Sync(), GetData("/large"))).Data);
        Assert.True(client.LastZxid > source.LastZxid);
        Assert.Equal((await source.DoAsync(Exists("/large"))).Stat, (await client.DoAsync(Exists("/large"))).Stat);
        Assert.Equal(ZkError.NoAuth, (await client.AskAsync(Exists("/secured"))).Error);
    }

    private static async Task CheckClientsAsync(int port)
    {
        Assert.Equal(
            "kafka topics\nbob NoAuth\nsuper topics\nkafka refused\nnobody refused",
            await Kazoo.RunAsync("kazoo-sasl.py", $"127.0.0.1:{port}")
        );

        var right = await RunJavaAsync(port, "Right", "get /secured\ncreate /own x auth::cdrwa\ngetAcl /own\n");
        Assert.Contains("topics\n", right, StringComparison.Ordinal);
        Assert.Contains("'sasl,'kafka\n", right, StringComparison.Ordinal);

        var wrong = await RunJavaAsync(port, "Wrong", "get /secured\n");
        Assert.Matches("AuthFailed|Not connected", wrong);
        Assert.DoesNotContain("topics", wrong, StringComparison.Ordinal);
    }

    private static async Task<string> RunJavaAsync(int port, string section, string commands)
    {
        var script =
            $"CLIENT_JVMFLAGS='-Djava.security.auth.login.config={Jaas} -Dzookeeper.sasl.clientconfig={section}' "
            + $"exec /usr/share/zookeeper/bin/zkCli.sh -server 127.0.0.1:{port} 2>&1";
        return (await Programs.RunAsync("/bin/sh", ["-c", script], commands, timeout: Ensemble.MaxWait)).Output;
    }
}
