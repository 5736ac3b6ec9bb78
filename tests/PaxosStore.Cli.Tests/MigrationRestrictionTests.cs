using System.Net;
using System.Text.Json;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cli.Tests;

/// <summary>A migration that would drop a restriction of its source is refused, in the dry run too.</summary>
public sealed class MigrationRestrictionTests
{
    private const string Etcd = "/opt/etcd-3.5/bin/etcd";

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Etcds_restrictions_are_found_wherever_they_are_set()
    {
        Programs.Require(Etcd);
        await using var etcd = await RealEtcd.StartAsync(Etcd, ["--host-whitelist", "127.0.0.1"]);
        await using var cluster = await ApiHost.StartAsync();
        using var folder = new TemporaryFolder();
        (string Text, string Flag)[] copies =
        [
            ("export ETCD_CLIENT_CRL_FILE=\"/etc/ca.crl\"", "client-crl-file=/etc/ca.crl"),
            ("Environment=\"ETCD_CLIENT_CERT_ALLOWED_HOSTNAME=app\"", "client-cert-allowed-hostname=app"),
            ("command:\n  - etcd\n  - --tls-min-version=TLS1.3\n", "tls-min-version=TLS1.3"),
            ("cipher-suites:\n  - A\n  - B\nname: a\n", "cipher-suites=A,B"),
            ("client-transport-security:\n  allowed-cn: [app]\n", "client-cert-allowed-cn=app"),
            ("""{"peer-transport-security":{"trusted-ca-file":"ca.crt"}}""", "peer-trusted-ca-file=ca.crt"),
            ("Enable-GRPC-Gateway: no # a comment\n", "enable-grpc-gateway=no"),
        ];

        (await PlanAsync()).AssertFailure(Ctl.Failure, "--host-whitelist=127.0.0.1");
        foreach (var (text, flag) in copies)
        {
            await File.WriteAllTextAsync(folder.At("copy"), $"# ETCD_PEER_AUTO_TLS=true\n{text}");
            var run = await PlanAsync("--source-config", folder.At("copy"));
            run.AssertFailure(Ctl.Failure, $"etcd has --{flag},");
            Assert.DoesNotContain("peer-auto-tls", run.Error, StringComparison.Ordinal);
        }

        var allowed = (await PlanAsync("--allow-open-access")).AssertSuccess();
        Assert.Contains("will be dropped:\n  etcd has --host-whitelist", allowed.Error, StringComparison.Ordinal);

        Task<Run> PlanAsync(params string[] more) =>
            Run.Async(cluster, ["migrate", "etcd", etcd.Endpoint, "--dry-run", "--clients-move", .. more]);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_setting_that_changes_Consuls_answers_stops_the_plan_until_the_members_have_it()
    {
        RealConsul.Require();
        await using var consul = await RealConsul.StartAsync(hcl: "dns_config { only_passing = true }");
        await using var lacking = await ConsulHost.StartAsync();
        await using var having = await ConsulHost.StartAsync(options => options with { DnsOnlyPassing = true });

        (await PlanAsync(lacking)).AssertFailure(Ctl.Failure, "set consul-dns-only-passing\nTo migrate all the same");
        (await PlanAsync(lacking, "--allow-differences")).AssertSuccess();
        (await PlanAsync(having)).AssertSuccess();

        Task<Run> PlanAsync(ConsulHost host, params string[] more) =>
            Run.Async(["migrate", "consul", $"{consul.Address}", $"{host.Address}", "--dry-run", .. more]);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Consuls_ACLs_and_settings_are_kept_or_named()
    {
        RealConsul.Require();
        await using var consul = await RealConsul.StartAsync(
            withAcls: true,
            hcl: """http_config { block_endpoints = ["/v1/event"] } acl { enable_key_list_policy = true }"""
        );
        await using var host = await ConsulHost.StartAsync();
        await using var api = await ApiHost.StartAsync(store: host.Store);
        using var theirs = new HttpClient
        {
            DefaultRequestHeaders = { { "X-Consul-Token", RealConsul.ManagementToken } },
        };

        (await PlanAsync("--no-acls")).AssertFailure(Ctl.Failure, "Consul API serves everybody");
        await api.Client.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await api.Client.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        await api.Client.Auth.AuthEnableAsync(new());
        await AddPolicyAsync("default-policy", """key_prefix "" { policy = "read" }""");
        await AddPolicyAsync("capitals", """key_prefix "" { policy = "Write" }""");

        var closed = await PlanAsync("--user=root:secret");
        Assert.All(["block_endpoints", "enable_key_list_policy", "named default-policy", "the policy capitals"], name =>
            closed.AssertFailure(Ctl.Failure, name)
        );
        Assert.DoesNotContain("serves everybody", closed.Error, StringComparison.Ordinal);
        (await Run.Async(api, "auth", "disable", "--api=consul", "--user=root:secret")).AssertSuccess();
        (await PlanAsync("--user=root:secret")).AssertFailure(Ctl.Failure, "paxosctl auth enable --api consul");
        (await PlanAsync("--user=root:secret", "--allow-open-access")).AssertSuccess();

        await AddPolicyAsync("typo", """key_prefx "a" { policy = "deny" }""");
        (await PlanAsync("--user=root:secret", "--allow-open-access")).AssertFailure(Ctl.Failure, "policy typo: ");

        Task<Run> PlanAsync(params string[] more) =>
            Run.Async([
                "migrate",
                "consul",
                consul.Address.Authority,
                host.Address.Authority,
                "--dry-run",
                $"--source-token={RealConsul.ManagementToken}",
                .. more,
            ]);

        async Task AddPolicyAsync(string name, string rules)
        {
            using var body = new StringContent(JsonSerializer.Serialize(new { name, rules }));
            using var reply = await theirs.PutAsync(new Uri(consul.Address, "/v1/acl/policy"), body);
            Assert.Equal(HttpStatusCode.OK, reply.StatusCode);
        }
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_ZooKeeper_that_demands_credentials_needs_a_closed_API()
    {
        RealZooKeeper.Require();
        await using var real = await RealZooKeeper.StartAsync(
            2000,
            "zookeeper.enforce.auth.enabled=true",
            "zookeeper.enforce.auth.schemes=digest"
        );
        using var store = new InMemoryKvStore();
        await using var host = await ZooKeeperHost.StartAsync(store);
        await using var api = await ApiHost.StartAsync(store: store);

        (await PlanAsync()).AssertFailure(Ctl.Failure, "requires credentials");
        await api.Client.Auth.UserAddAsync(new() { Name = "root", Password = "secret" });
        await api.Client.Auth.UserGrantRoleAsync(new() { User = "root", Role = "root" });
        (await Run.Async(api, "auth", "enable", "--allow-lockout")).AssertSuccess();
        (await PlanAsync()).AssertSuccess();

        Task<Run> PlanAsync() =>
            Run.Async(
                "migrate",
                "zookeeper",
                $"127.0.0.1:{real.Port}",
                $"127.0.0.1:{host.Port}",
                "--dry-run",
                "--allow-differences",
                "--user=root:secret"
            );
    }
}
