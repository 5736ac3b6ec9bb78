using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Blackbox;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>
/// Evaluates the alert rules on the metrics of live members: each state fires exactly the right alerts.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Light")]
[Trait("Suite", "Long")]
public class AlertTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ScrapeInterval = TimeSpan.FromSeconds(2);

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task Slow_links_slow_disks_and_lost_members_fire_different_alerts()
    {
        Programs.Require("promtool");
        Programs.Require("strace");
        using var network = new PeerNetwork(new FaultCounts());
        await using var cluster = TestCluster.Prepare(new ClusterPlan("alerts", 3) { Ports = network.NewPorts });
        network.Serve(() => cluster.Members);
        await cluster.RunAsync(async () =>
        {
            await cluster.StartAllAsync();
            var leader = await cluster.LeaderAsync(Timeout);
            var others = cluster.Members.RemoveAt(leader);
            Task FiringAsync(params string[] alerts) =>
                Alerts.WaitFiringAsync(cluster.Members, () => WorkAsync(cluster.Clients[leader]), Timeout, alerts);

            await FiringAsync();
            using (
                network.Impose(
                    new LinkRule { Delay = TimeSpan.FromMilliseconds(200) },
                    n => n == others[0],
                    n => n == others[1]
                )
            )
            {
                await FiringAsync("etcdMemberCommunicationSlow");
            }

            using (
                var strace = Strace.Inject(
                    others[0],
                    $"{Strace.Flushes}:delay_enter=600000",
                    others[0].LogFile + ".strace"
                )
            )
            {
                await FiringAsync("etcdHighCommitDurations", "etcdHighFsyncDurations");
                await strace.StopAsync();
            }

            others[0].Kill();
            await FiringAsync("etcdMembersDown", "paxosstoreProblem");

            others[1].Kill();
            await Alerts.WaitFiringAsync(
                cluster.Members,
                () => Task.Delay(ScrapeInterval),
                Timeout,
                "etcdInsufficientMembers",
                "etcdMembersDown",
                "etcdNoLeader",
                "paxosstoreProblem"
            );

            // One member reports lost members that Prometheus does not scrape.
            await Alerts.WaitFiringAsync(
                [cluster.Members[leader]],
                () => Task.Delay(ScrapeInterval),
                Timeout,
                "etcdMembersDown",
                "etcdNoLeader",
                "paxosstoreProblem"
            );
        });
    }

    [SkippableTheory]
    [InlineData("16777216", "etcdDatabaseQuotaLowSpace", "paxosstoreProblem")]
    [InlineData("-1")]
    public async Task The_low_space_alert_fires_until_history_is_compacted(string quota, params string[] alerts)
    {
        Programs.Require("promtool");

        // The default retention never lets history fill the quota.
        string[] flags = ["--quota-backend-bytes", quota, "--auto-compaction-retention=0"];
        await using var cluster = await TestCluster.StartAsync("quota-alert", 1, flags);
        await cluster.RunAsync(async () =>
        {
            var client = cluster.Clients[0];
            var put = new PutRequest
            {
                Key = ByteString.CopyFromUtf8("large"),
                Value = UnsafeByteOperations.UnsafeWrap(new byte[500_000]),
            };
            long revision = 0;
            while ((await client.Maintenance.StatusAsync(new StatusRequest())).DbSize < 16_000_000)
            {
                revision = (await client.Kv.PutAsync(put)).Header.Revision;
            }

            await Alerts.WaitFiringAsync(cluster.Members, () => Task.Delay(ScrapeInterval), Timeout, alerts);

            await client.Kv.CompactAsync(new CompactionRequest { Revision = revision });
            await Alerts.WaitFiringAsync(cluster.Members, () => Task.Delay(ScrapeInterval), Timeout);
        });
    }

    [SkippableFact]
    public async Task The_alert_of_a_prefix_fires_before_its_quota_is_reached()
    {
        Programs.Require("promtool");
        await using var cluster = await TestCluster.StartAsync("prefix-alert", 1);
        await cluster.RunAsync(async () =>
        {
            using var client = new EtcdClient($"{cluster.Members[0].ClientUrl}");
            await client.Quotas.SetAsync(
                new()
                {
                    Prefix = "a",
                    LimitBytes = 10_000,
                    MemoryLimitBytes = 10_000,
                }
            );
            await client.PutAsync("a", new string('v', 8_500));

            string[] alerts = ["paxosstorePrefixQuotaLowSpace", "paxosstoreProblem"];
            await Alerts.WaitFiringAsync(cluster.Members, () => Task.Delay(ScrapeInterval), Timeout, alerts);
        });
    }

    [SkippableFact]
    public async Task The_backup_alert_fires_until_a_backup_succeeds()
    {
        Programs.Require("promtool");
        var blocker = Path.GetTempFileName();
        await using var cluster = await TestCluster.StartAsync(
            "backup-alert",
            1,
            $"--backup-dir={blocker}",
            "--backup-interval=1s"
        );
        await cluster.RunAsync(async () =>
        {
            await Alerts.WaitFiringAsync(
                cluster.Members,
                () => Task.Delay(ScrapeInterval),
                Timeout,
                "paxosstoreBackupTooOld"
            );

            File.Delete(blocker);
            await Alerts.WaitFiringAsync(cluster.Members, () => Task.Delay(ScrapeInterval), Timeout);
            cluster.Members[0].Kill();
            Directory.Delete(blocker, recursive: true);
        });
    }

    [SkippableFact]
    public async Task Prometheus_scrapes_both_ports_of_a_member_without_a_quorum()
    {
        Programs.Require("prometheus");
        using var certificates = new TestCertificates();
        var metrics = FreePorts.One();
        var plan = new ClusterPlan(
            "scrape",
            3,
            [.. certificates.ClientFlags, "--listen-metrics-urls", $"http://127.0.0.1:{metrics}"]
        )
        {
            ClientScheme = "https",
            Tls = certificates.Client,
        };
        await using var cluster = TestCluster.Prepare(plan);
        await cluster.RunAsync(async () =>
        {
            var member = cluster.Members[0];
            member.Start();
            using var prometheus = await Prometheus.StartAsync(
                cluster.Directory,
                new
                {
                    job_name = "client-port",
                    scheme = "https",
                    tls_config = new
                    {
                        ca_file = certificates.At("ca.crt"),
                        cert_file = certificates.At("client.crt"),
                        key_file = certificates.At("client.key"),
                    },
                    static_configs = new[] { new { targets = new[] { $"127.0.0.1:{member.Ports.Client}" } } },
                },
                new
                {
                    job_name = "metrics-port",
                    static_configs = new[] { new { targets = new[] { $"127.0.0.1:{metrics}" } } },
                }
            );
            await prometheus.WaitAsync("count(etcd_server_has_leader == 0)", "2", Timeout);
        });
    }

    /// <summary>Generates normal client traffic: writes, reads and short-lived watches.</summary>
    private static async Task WorkAsync(MemberClient client)
    {
        using var end = new CancellationTokenSource(ScrapeInterval);
        await Task.WhenAll(
            Enumerable
                .Range(0, 4)
                .Select(async i =>
                {
                    var key = ByteString.CopyFromUtf8($"key-{i}");
                    while (!end.IsCancellationRequested)
                    {
                        await client.Kv.PutAsync(new PutRequest { Key = key, Value = key });
                        await client.Kv.RangeAsync(new RangeRequest { Key = key });
                        using var watch = client.Watch.Watch();
                        await watch.RequestStream.WriteAsync(
                            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = key } }
                        );
                        await watch.ResponseStream.MoveNext();
                    }
                })
        );
    }
}
