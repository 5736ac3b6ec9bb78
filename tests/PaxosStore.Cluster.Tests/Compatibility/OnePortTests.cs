using System.Globalization;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Compatibility;

/// <summary>Verifies that one port serves gRPC, JSON, health probes and metrics.</summary>
[Trait("Suite", "Long")]
public class OnePortTests
{
    [SkippableFact]
    public async Task Etcdctl_and_curl_share_a_port()
    {
        Programs.Require(Target.Etcdctl);
        Programs.Require("curl");
        await using var cluster = await TestCluster.StartAsync("one-port");
        await cluster.RunAsync(async () =>
        {
            for (var i = 0; i < 3; i++)
            {
                var url = cluster.Members[i].ClientUrl;
                var key = $"k{i}";
                var encoded = Convert.ToBase64String([(byte)'k', (byte)('0' + i)]);
                Assert.Equal("OK\n", (await RunEtcdctlAsync(url, "put", key, "from etcdctl")).Output);
                Assert.Contains(
                    "\"value\":\"ZnJvbSBldGNkY3Rs\"",
                    await RunCurlAsync("-d", $$"""{"key":"{{encoded}}"}""", url + "/v3/kv/range"),
                    StringComparison.Ordinal
                );
                Assert.StartsWith(
                    "{\"header\":",
                    await RunCurlAsync("-d", $$"""{"key":"{{encoded}}","value":"ZnJvbSBjdXJs"}""", url + "/v3/kv/put"),
                    StringComparison.Ordinal
                );
                Assert.Equal("from curl\n", (await RunEtcdctlAsync(url, "get", "--print-value-only", key)).Output);

                Assert.Equal("""{"health":"true","reason":""}""", await RunCurlAsync(url + "/health"));
                Assert.Equal("ok\n", await RunCurlAsync(url + "/readyz"));
                Assert.StartsWith(
                    "{\"etcdserver\":",
                    await RunCurlAsync("--http2", url + "/version"),
                    StringComparison.Ordinal
                );
            }
        });
    }

    [SkippableFact]
    public async Task A_watch_by_curl_sees_what_etcdctl_writes_to_another_member()
    {
        Programs.Require(Target.Etcdctl);
        Programs.Require("curl");
        await using var cluster = await TestCluster.StartAsync("one-port-watch");
        await cluster.RunAsync(async () =>
        {
            var watching = RunCurlAsync(
                "--max-time",
                "3",
                "-d",
                """{"create_request":{"key":"aw=="}}""",
                cluster.Members[0].ClientUrl + "/v3/watch"
            );
            while (!watching.IsCompleted)
            {
                await RunEtcdctlAsync(cluster.Members[1].ClientUrl, "put", "k", "v");
            }

            var lines = (await watching).Split('\n', StringSplitOptions.RemoveEmptyEntries);
            Assert.EndsWith("\"created\":true}}", lines[0], StringComparison.Ordinal);
            Assert.Contains("\"events\":[{\"kv\":{\"key\":\"aw==\",", lines[1], StringComparison.Ordinal);
        });
    }

    [SkippableFact]
    public async Task Metrics_of_a_cluster_have_real_values()
    {
        Programs.Require(Target.Etcdctl);
        Programs.Require("curl");
        await using var cluster = await TestCluster.StartAsync("metrics");
        await cluster.RunAsync(async () =>
        {
            for (var i = 0; i < 10; i++)
            {
                await RunEtcdctlAsync(cluster.Members[0].ClientUrl, "put", $"k{i}", "v");

                // A follower that lags would write several puts at once.
                await Poll.UntilAsync("all members have written the put", async () =>
                    (await ScrapeAsync()).All(page => page["etcd_disk_wal_fsync_duration_seconds_count"] > i)
                );
            }

            await Task.WhenAll(cluster.Clients.Select(client => client.ReadRevisionAsync(TimeSpan.FromSeconds(30))));
            var pages = await ScrapeAsync();

            Assert.Equal(1, pages.Sum(page => page["etcd_server_is_leader"]));
            foreach (var page in pages)
            {
                Assert.Equal(1, page["etcd_server_has_leader"]);
                Assert.True(page["etcd_server_leader_changes_seen_total"] >= 1);
                Assert.True(
                    page["etcd_disk_wal_fsync_duration_seconds_count"] >= 10,
                    "fewer journal writes than writes"
                );
                Assert.InRange(page["etcd_disk_wal_fsync_duration_seconds_sum"], double.Epsilon, 1000);
                Assert.True(
                    page["etcd_network_peer_received_bytes_total"] > 0
                        && page["etcd_network_peer_sent_bytes_total"] > 0,
                    "no bytes between members"
                );
                Assert.True(page["etcd_server_proposals_applied_total"] >= 10, "fewer entries than writes");
                Assert.Equal(0, page["etcd_server_proposals_pending"]);
                Assert.True(
                    page["etcd_mvcc_db_total_size_in_bytes"] > 0
                        && page["process_resident_memory_bytes"] > 0
                        && page["process_open_fds"] > 0,
                    "no sizes"
                );
            }

            Assert.Equal(
                10,
                pages[0][
                    "grpc_server_handled_total{grpc_code=\"OK\",grpc_method=\"Put\","
                        + "grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"}"
                ]
            );
        });

        Task<Dictionary<string, double>[]> ScrapeAsync() =>
            Task.WhenAll(
                cluster.Members.Select(async member => ParseSamples(await RunCurlAsync(member.ClientUrl + "/metrics")))
            );
    }

    private static Dictionary<string, double> ParseSamples(string page) =>
        page.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Where(line => line[0] != '#')
            .Select(line => (Line: line, Blank: line.LastIndexOf(' ')))
            .ToDictionary(
                at => at.Line[..at.Blank],
                at => double.Parse(at.Line[(at.Blank + 1)..], CultureInfo.InvariantCulture)
            );

    private static async Task<string> RunCurlAsync(params string[] arguments) =>
        (await Programs.RunAsync("curl", ["-s", .. arguments])).Output;

    private static Task<ProgramResult> RunEtcdctlAsync(string url, params string[] arguments) =>
        Programs.RunAsync(
            Target.Etcdctl,
            ["--endpoints", url, .. arguments],
            environment: new Dictionary<string, string> { ["ETCDCTL_API"] = "3" }
        );
}
