using System.Net;
using System.Net.Sockets;
using PaxosStore.Cluster.Tests.ZooKeeper;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Security;

/// <summary>Verifies that an unauthenticated client can neither read data nor exhaust the server's memory.</summary>
[Trait("Suite", "Long")]
public sealed class UnauthenticatedTests
{
    private const int DnsServerFailure = 2;

    /// <summary>The member restarts without its peers, which prolongs the normally short startup phase.</summary>
    [Fact]
    public Task A_restarted_member_holds_requests_until_it_has_its_state() =>
        AllApisCluster.RunAsync(3, ["--request-timeout=2s"], async member =>
        {
            await member.PutAsync("agent/service/register", """{"Name":"web"}""");
            await member.PutAsync("kv/secret", "value");
            await member.EnableAuthAsync();
            foreach (var process in member.Cluster.Members)
            {
                process.Kill();
            }

            member.Process.Start();
            Assert.Equal("imok", await Ensemble.RetryAsync(() => ZkClient.WordAsync(member.ZooKeeperPort, "ruok")));
            Task<HttpResponseMessage>[] anonymous =
            [
                member.Consul.GetAsync("kv/secret?stale"),
                member.Consul.GetAsync("health/service/web?stale"),
                member.Consul.GetAsync("snapshot?stale"),
                member.Etcd.PostAsync("/v3/kv/range", new StringContent("""{"key":"c2VjcmV0","serializable":true}""")),
                member.Etcd.PostAsync("/v3/maintenance/snapshot", new StringContent("{}")),
            ];
            using var etcd = new EtcdClient(member.Process.ClientUrl);
            var signIn = etcd.Auth.AuthenticateAsync(
                new() { Name = "root", Password = "secret" },
                [new("hasleader", "true")]
            );
            var probes = await Task.WhenAll(
                member.Etcd.GetAsync("/health?serializable=true"),
                member.Etcd.GetAsync("/readyz")
            );
            Assert.All(probes, reply => Assert.InRange((int)reply.StatusCode, 500, 503));

            // Each query is held for a second, so together they outlast the request timeout.
            for (var i = 0; i < 3; i++)
            {
                Assert.Equal(DnsServerFailure, await GetDnsCodeAsync(member.DnsPort));
            }

            Assert.Contains(
                "not currently serving",
                await ZkClient.WordAsync(member.ZooKeeperPort, "dump"),
                StringComparison.Ordinal
            );
            Assert.Equal(HttpStatusCode.OK, (await member.Etcd.GetAsync("/livez")).StatusCode);
            Assert.Equal(HttpStatusCode.OK, (await member.Etcd.GetAsync("/metrics")).StatusCode);

            Assert.DoesNotContain(anonymous, reply => reply.IsCompleted);

            member.Cluster.Members[1].Start();
            Assert.NotEmpty((await signIn).Token);
            foreach (var reply in await Task.WhenAll(anonymous))
            {
                Assert.Matches("Permission denied|user name is empty", await reply.Content.ReadAsStringAsync());
            }

            await Poll.UntilAsync("the log says who is shut out", () =>
                member.Process.LogSinceStart.Contains("shut-out-of=etcd,consul,zookeeper", StringComparison.Ordinal)
            );
        });

    [SkippableFact]
    public async Task Idle_connections_leave_file_descriptors_for_the_member()
    {
        Programs.Require("prlimit");
        var plan = new ClusterPlan("descriptors", 1) { Wrapper = _ => ["prlimit", "--nofile=1024"] };
        await using var cluster = await TestCluster.StartAsync(plan);
        await cluster.RunAsync(async () =>
        {
            var idle = new List<ZkClient>();
            for (var i = 0; i < 1_200; i++)
            {
                // A status request opens the data directory.
                await cluster.Clients[0].Maintenance.StatusAsync(new Etcdserverpb.StatusRequest());
                idle.Add(await ZkClient.DialAsync(cluster.Members[0].Ports.Client));
            }

            idle.ForEach(connection => connection.Dispose());
            Assert.Contains("raise the open file limit", cluster.Members[0].LogSinceStart, StringComparison.Ordinal);
        });
    }

    private static async Task<int> GetDnsCodeAsync(int port)
    {
        using var udp = new UdpClient("127.0.0.1", port);
        byte[] header = [0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        byte[] query = [.. header, 3, .. "web"u8, 7, .. "service"u8, 6, .. "consul"u8, 0, 0, 1, 0, 1];
        await udp.SendAsync(query);
        var reply = await udp.ReceiveAsync().WaitAsync(AllApisCluster.Timeout);
        return reply.Buffer[3] & 0xF;
    }
}
