using System.Collections.Concurrent;
using System.Text.Json;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>
/// Installs three hosts as docs/operate/install.md says, and runs all other procedures on them. Those for certificates,
/// restores, migration and a second region run under Patroni, and most also with one step left out.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Medium")]
[Trait("Suite", "Long")]
public partial class OperationsDocumentTests(ITestOutputHelper output)
{
    private const string N1 = "10.0.0.1";
    private const string N2 = "10.0.0.2";
    private const string N3 = "10.0.0.3";
    private const string N4 = "10.0.0.4";
    private const string N5 = "10.0.0.5";
    private const string N6 = "10.0.0.6";

    private static readonly string[] Hosts = [N1, N2, N3];

    // Any page may have a procedure, and each must run. tests/System/kubernetes.sh runs those of its two pages.
    internal static readonly string[] Pages =
    [
        .. Directory
            .GetFiles(Path.Combine(Repository.Root, "docs"), "*.md", SearchOption.AllDirectories)
            .Where(page => Path.GetFileName(page) is not ("containers.md" or "production.md")),
    ];

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task Every_procedure_works_on_the_documented_installation()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the pages install PaxosStore");
        foreach (var program in (string[])["openssl", "curl", "dig", "etcdctl", $"{EtcdPrograms}/etcdutl"])
        {
            Programs.Require(program);
        }

        PatroniHosts.RequirePrograms();
        RealConsul.Require();
        RealZooKeeper.Require();

        Func<DocumentRunner, Task>[] scenarios =
        [
            OperateAsync,
            SurviveLossesAsync,
            MigrateConsulAndZooKeeperAsync,
            MigrateAsync,
        ];

        // The scenarios mostly wait, so they share the time.
        var unused = new ConcurrentBag<IEnumerable<string>>();
        await Parallel.ForEachAsync(
            scenarios,
            new ParallelOptions { MaxDegreeOfParallelism = 3 },
            async (scenario, _) => unused.Add(await DocumentRunner.RunAsync(Pages, scenario))
        );

        // Only all scenarios together run every procedure.
        Assert.Empty(unused.Aggregate(Enumerable.Intersect).Except(DeployTests.Procedures));
    }

    private static async Task OperateAsync(DocumentRunner runner)
    {
        await runner.ShellAsync($"boot {N1} {N2} {N3} {N4}");
        await InstallAsync(runner);
        await runner.ShellAsync("paxosctl --user root:first-secret put first 1");
        await UseCertificatesAsync(runner);
        await ChangeMembersAsync(runner);
        await runner.FollowAsync("nospace");
        var patroni = await StartPatroniAsync(runner);
        await ChangePasswordsAsync(runner, patroni);
        await RenewAsync(runner, patroni);
        await LockPatroniOutAsync(runner, patroni);
        await RestoreAsync(runner, patroni);
        await RestoreWithoutMajorityAsync(runner, patroni);
        await LoseMajorityAsync(runner);
    }

    /// <summary>Installs without a bucket. <see cref="DeployTests"/> runs the page as it is written.</summary>
    private static async Task InstallAsync(DocumentRunner runner)
    {
        await runner.FollowAsync("unpack");
        await runner.ShellAsync(
            $"paxosctl init n1={N1} n2={N2} n3={N3}; PAXOSCTL_ROOT_PASSWORD=first-secret paxosctl deploy --yes"
        );
    }

    private static async Task UseCertificatesAsync(DocumentRunner runner)
    {
        await runner.FollowAsync("auth");
        await runner.FollowAsync("certificates");
        await runner.AssertFailsAsync("paxosctl --cert tls/app.crt --key tls/app.key get first", "permission denied");
    }

    private static async Task<PatroniHosts> StartPatroniAsync(DocumentRunner runner)
    {
        await runner.FollowAsync("patroni-user");
        await runner.ShellAsync("paxosctl tls renew patroni --days 5");
        var patroni = new PatroniHosts(runner, N1, N3);
        await patroni.StartAsync("tls");
        return patroni;
    }

    private static async Task RenewAsync(DocumentRunner runner, PatroniHosts patroni)
    {
        const string Served = $"""
            openssl s_client -connect {N1}:2379 -cert tls/root.crt -key tls/root.key </dev/null 2>/dev/null |
              openssl x509 -noout -serial
            """;
        var before = await runner.ShellAsync(Served);
        await runner.ShellAsync("mkdir before-renewal; cp -r tls cluster.conf paxosstore-*.tar.gz before-renewal");
        await runner.FollowAsync("renew");
        await runner.AssertFailsAsync("paxosctl deploy --dir before-renewal", "n1 has a certificate that");
        await Poll.UntilAsync("n1 serves the new certificate", async () => await runner.ShellAsync(Served) != before);
        await runner.FollowAsync("use");

        // The operator has forgotten the application.
        await runner.AssertFailsAsync("paxosctl doctor", $"a client (CN=patroni at {N1}) expires in 5 days");
        await patroni.CopyCertificatesAsync("tls");
        await runner.ShellAsync("systemctl restart patroni", patroni.Replica);
        await patroni.AssertFailsOverAsync();
        await runner.ShellAsync("until paxosctl doctor --skip flush; do :; done");
    }

    private static async Task ChangeMembersAsync(DocumentRunner runner)
    {
        await runner.FollowAsync("replace", N3);
        await AssertVotersAsync(runner, "n1", "n2", "n3");
        await runner.FollowAsync("add");
        await AssertVotersAsync(runner, "n1", "n2", "n3", "n4");
        Assert.Equal("1", await runner.ShellAsync($"paxosctl --endpoints {N4}:2379 get first", N4));
        await runner.FollowAsync("remove", N4);
        await runner.FollowAsync("remove-host");
        await AssertVotersAsync(runner, "n1", "n2", "n3");
    }

    private static async Task ChangePasswordsAsync(DocumentRunner runner, PatroniHosts patroni)
    {
        var started = await patroni.ReadStartTimeAsync();
        await runner.FollowAsync("root-password", N1);
        await runner.AssertFailsAsync("paxosctl --user root:third-secret get first", "invalid user ID or password");
        await runner.FollowAsync("root-password", N2);
        await runner.FollowAsync("root-signs-in", N2);
        await runner.AssertFailsAsync("paxosctl --user root:first-secret get first", "invalid user ID or password");

        await runner.ShellAsync("echo next-secret >patroni.password");
        foreach (var host in (string[])[patroni.Primary, patroni.Replica])
        {
            await runner.ShellAsync("sed -i 's/^  password:.*/  password: next-secret/' /etc/patroni/config.yml", host);
            await runner.FollowAsync("reload-patroni", host);
        }

        await runner.FollowAsync("patroni-password");
        await patroni.WaitForRenewalsAsync();
        Assert.NotEmpty(started);
        Assert.Equal(started, await patroni.ReadStartTimeAsync());
    }

    /// <summary>Without its password, Patroni 4 would need a restart after the first refusal.</summary>
    private static async Task LockPatroniOutAsync(DocumentRunner runner, PatroniHosts patroni)
    {
        var processes = await patroni.ReadProcessIdsAsync();
        await runner.ShellAsync("paxosctl role revoke-permission patroni /service/ --prefix");
        await runner.ShellAsync(
            "until journalctl -u patroni | grep 'permission denied'; do sleep 1; done",
            patroni.Primary
        );
        await runner.ShellAsync("echo other-secret | paxosctl user passwd patroni");
        await runner.ShellAsync(
            "until (paxosctl doctor || true) | grep 'patroni .* can no longer sign in'; do sleep 1; done"
        );

        await runner.FollowAsync("patroni-password");
        await runner.ShellAsync("paxosctl role grant-permission patroni readwrite /service/ --prefix");

        await patroni.WaitForOnePrimaryAsync();
        await patroni.WaitForRenewalsAsync();
        Assert.Equal(processes, await patroni.ReadProcessIdsAsync());
    }

    private static async Task RestoreAsync(DocumentRunner runner, PatroniHosts patroni)
    {
        await runner.FollowAsync("backup");
        await runner.ShellAsync("paxosctl put later 2");

        var primary = patroni.Primary;
        await runner.FollowAsync("restore");
        await AssertRestoredAsync(runner, N2);
        await patroni.WaitForRenewalsAsync();
        await patroni.WaitForOnePrimaryAsync();
        Assert.Equal(primary, patroni.Primary);
        await patroni.AssertFailsOverAsync();
        foreach (var host in Hosts)
        {
            await runner.ShellAsync(
                """journalctl -u paxosstore | grep 'a restore replaced the data .* user="root"'""",
                host
            );
        }
    }

    private static async Task RestoreWithoutMajorityAsync(DocumentRunner runner, PatroniHosts patroni)
    {
        await runner.FollowAsync("stop-replicas", patroni.Replica);
        await runner.ShellAsync($"paxosctl put later 2; destroy {N2}; boot {N2}");
        await runner.ShellAsync("systemctl stop paxosstore", N1);
        await runner.FollowAsync("log", N1);
        await runner.FollowAsync("set-aside", N1);
        await runner.FollowAsync("set-aside", N3);
        await runner.FollowAsync("restore-offline");
        foreach (var host in Hosts)
        {
            await AssertRestoredAsync(runner, host);
        }

        await AssertVotersAsync(runner, "n1", "n2", "n3");
        await runner.FollowAsync("start-replicas", patroni.Replica);
        await patroni.AssertFailsOverAsync();
    }

    private static async Task LoseMajorityAsync(DocumentRunner runner)
    {
        await runner.ShellAsync($"paxosctl --endpoints {N3}:2379 put last 3; destroy {N1}; destroy {N2}; boot {N1}");
        await runner.FollowAsync("lost-majority", N3);
        await AssertVotersAsync(runner, "n3");
        await runner.AssertFailsAsync("paxosctl doctor --skip flush", "2 former members may still serve old data");
        await runner.FollowAsync("rejoin");
        await AssertVotersAsync(runner, "n1", "n3");
        await runner.FollowAsync("forget");
        await runner.ShellAsync("(paxosctl doctor || true) | grep 'ok *fencing'");
        Assert.Equal("3", await runner.ShellAsync($"paxosctl --endpoints {N1}:2379 get last", N1));
    }

    /// <summary>Checks that a member has the data of the backup, nothing later, and none of the old history.</summary>
    private static async Task AssertRestoredAsync(DocumentRunner runner, string host)
    {
        var keys = await runner.ShellAsync($"paxosctl --endpoints {host}:2379 get '' --prefix --keys-only");
        Assert.Equal(
            ["/app/greeting", "first"],
            keys.Split('\n').Where(key => !key.StartsWith("/service/", StringComparison.Ordinal))
        );
        await runner.AssertFailsAsync($"paxosctl --endpoints {host}:2379 get first --rev 4", "has been compacted");
    }

    private static async Task AssertVotersAsync(DocumentRunner runner, params string[] names)
    {
        using var list = JsonDocument.Parse(await runner.ShellAsync("paxosctl member list -w json"));
        var voters = list.RootElement.EnumerateArray().Where(member => member.GetProperty("votes").GetBoolean());
        Assert.Equal(names, voters.Select(member => member.GetProperty("name").GetString()).Order());
    }
}
